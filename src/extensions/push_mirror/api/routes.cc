#include "extensions/push_mirror/api/routes.h"

#include <fmt/core.h>

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "base/io/wait.h"
#include "base/size_text.h"
#include "catalog/query/history.h"
#include "extensions/push_mirror/api/operations.h"
#include "extensions/push_mirror/api/reports.h"
#include "extensions/push_mirror/state/commits.h"
#include "extensions/push_mirror/state/item_reader.h"
#include "host/api/admin/serve.h"

namespace hansa::push_mirror {
namespace {

constexpr io::Duration max_replacement_wait = std::chrono::seconds(10);
constexpr io::Duration replacement_poll_interval = std::chrono::milliseconds(100);

struct RoutePorts {
  const Mirrors& mirrors;
  catalog::Catalog& catalog;
  Logger& log;
};

// Records a decision before it is carried out. It can take many commits, so one that fails may have had an effect.
void audit_decision(RoutePorts ports, const api::AdminCall& call, std::string_view action, const std::string& mirror) {
  const std::string request = format_json(call.fields);
  call.audit(action, mirror, request);
  ports.log.info("began to change a push mirror",
                 {{"action", action}, {"request", request}, {"user", call.access.identity().user}});
}

// A check also retries the failed items at once, such as a tag whose signature had a conflict.
io::Task<Result<RuleRecord>> request_check(const Rule& rule) {
  return edit_rule(rule, [](RuleRecord& record) { ++record.checks_requested; });
}

api::Reply<answers::PushMirrorList> get_status(RoutePorts ports, api::AdminCall& /*call*/) {
  return report_status(ports.mirrors);
}

api::Reply<answers::PushMirrorList> get_namespace_status(RoutePorts ports, api::AdminCall& call,
                                                         const requests::PushMirrorNamespace& request) {
  const std::string& name = request.name_space;
  const auth::Role role = call.access.policy()->role_in(call.access.identity(), name);
  if (call.caller.privileges.admin || role == auth::Role::owner) co_return co_await report_status(ports.mirrors, name);
  if (role == auth::Role::none)
    co_return make_error(ErrorCode::not_found, Subject::request, "you are in no namespace " + name);
  co_return make_error(ErrorCode::denied, Subject::request, "only an owner of " + name + " may see its replication");
}

api::Reply<answers::ArrivalList> get_arrival(RoutePorts ports, api::AdminCall& call,
                                             const requests::PushMirrorArrival& request) {
  // A script with an unset variable must not be told that its image has arrived. A GET drops empty parameters.
  if (call.request.query.get("digest") == "") co_return invalid_field("digest", "must not be empty");
  ImageName image{request.repository};
  if (!request.digest.empty()) {
    HANSA_CO_TRY(image.digest, oci::ShortDigest::parse(request.digest));
  }
  if (request.reference.contains(':')) {
    HANSA_CO_TRY(image.digest, oci::ShortDigest::parse(request.reference));
  } else {
    HANSA_CO_TRY(image.tag, oci::Tag::parse(request.reference));
  }
  ItemValue digest = image.digest ? ItemValue(image.digest->first()) : std::nullopt;
  if (image.digest && !image.digest->is_whole()) {
    const auto expand = [&](catalog::Snapshot& view) {
      return catalog::History(view).expand_digest(image.repository, *image.digest, catalog::DigestScope::pullable);
    };
    HANSA_CO_TRY(digest, co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, expand));
  }
  ItemId id{image.repository, image.tag ? oci::Reference(*image.tag) : oci::Reference(*digest)};
  co_return co_await report_arrival(ports.mirrors, std::move(id), digest);
}

api::Reply<answers::PushMirrorComparison> post_compare(RoutePorts ports, api::AdminCall& /*call*/,
                                                       const requests::PushMirrorComparison& request) {
  const auto& repository = request.repository;
  if (!request.last.empty() && !oci::parse_reference(request.last))
    co_return invalid_field("last", "must be the \"next\" of an answer");
  HANSA_CO_TRY(const auto mirror, ports.mirrors.find(request.mirror));
  if (!repository) co_return co_await report_repositories(mirror->rule);
  auto differences = co_await report_differences(mirror->rule, *repository, request.last);
  if (differences || differences.error().code == ErrorCode::cancelled) co_return differences;
  // Every other error becomes 503, because the client would take the target's 401 or 404 for this registry's.
  co_return make_error(ErrorCode::unavailable,
                       "failed to compare " + repository->text() + ": " + differences.error().message);
}

api::Reply<api::Nothing> post_check(RoutePorts ports, api::AdminCall& /*call*/,
                                    const requests::OnePushMirror& request) {
  HANSA_CO_TRY(const auto mirror, ports.mirrors.find(request.mirror));
  HANSA_CO_RETURN_IF_ERROR(co_await request_check(mirror->rule));
  co_return api::Nothing{};
}

// A short digest is looked up in the backlog and not in the repository, because the referrer may have been deleted.
Result<ItemId> item_named(const Backlog& backlog, std::string_view text) {
  HANSA_TRY(const ImageName image, parse_image_name(text));
  if (image.tag) return ItemId{image.repository, *image.tag};
  if (image.digest->is_whole()) return ItemId{image.repository, image.digest->first()};
  const auto is_referrer = [&](const ItemId& id, const Backlog::Entry&) {
    return id.repository == image.repository && id.tag() == nullptr;
  };
  std::set<oci::Digest> candidates;
  for (const ItemId& id : backlog.find(is_referrer)) candidates.insert(std::get<oci::Digest>(id.reference));
  auto digest = image.digest->choose(candidates);
  if (!digest) return std::move(digest).error().with_context("among the referrers that have not arrived");
  return ItemId{image.repository, *digest};
}

// Waits for the target to take the values of the source, and returns how many are still on their way. The decision
// holds only at the source, so this fails if the target's own rules refuse one.
io::Task<Result<std::size_t>> await_replacements(PushMirror& mirror, std::set<ItemId> ids) {
  for (io::Duration waited{};; waited += replacement_poll_interval) {
    HANSA_CO_RETURN_IF_ERROR(co_await mirror.backlog.catch_up());
    const auto in_state = [&](State state) {
      return mirror.backlog.find(
          [&](const ItemId& id, const Backlog::Entry& entry) { return entry.state == state && ids.contains(id); });
    };
    const std::size_t pending = in_state(State::pending).size() + in_state(State::deleting).size();
    if (pending > 0 && waited < max_replacement_wait) {
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(replacement_poll_interval));
      continue;
    }
    const std::vector<ItemId> failed = in_state(State::failed);
    if (failed.empty()) co_return pending;
    HANSA_CO_TRY(const Item item, read_item(mirror.rule, failed.front()));
    co_return make_error(
        ErrorCode::wrong_state, Subject::request,
        fmt::format("the target still has its own value of {0} ({1} of {2} failed). If the tag is immutable there, "
                    "lift that rule at the target and run `hansa push-mirrors check {3}`, or accept the target's value "
                    "with `hansa push-mirrors resolve {3} --image {0} --keep target`. The last attempt: {4}",
                    item.id.text(), failed.size(), ids.size(), mirror.rule.settings.name, item.record.error));
  }
}

api::Reply<answers::ResolvedConflicts> post_resolve(RoutePorts ports, api::AdminCall& call,
                                                    const requests::PushMirrorResolution& request) {
  const std::string& image = request.image;
  if (image.empty() != request.all) co_return invalid_field("image", "name one image, or all conflicts");
  HANSA_CO_TRY(const auto mirror, ports.mirrors.find(request.mirror));
  HANSA_CO_RETURN_IF_ERROR(co_await mirror->backlog.catch_up());
  std::vector<ItemId> ids;
  if (image.empty()) {
    ids = mirror->backlog.find([](const ItemId&, const auto& entry) { return entry.state == State::conflict; });
  } else {
    HANSA_CO_TRY(ItemId id, item_named(mirror->backlog, image));
    ids.push_back(std::move(id));
  }
  audit_decision(ports, call, "push_mirror_conflicts_decided", request.mirror);
  const auto decision = request.keep == "source" ? keep_source : keep_target;
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror->rule, ids, decision));
  if (count == 0 && !image.empty()) {
    co_return make_error(ErrorCode::wrong_state, Subject::request, image + " has no conflict; see the status");
  }
  if (count > 0) HANSA_CO_RETURN_IF_ERROR(co_await request_check(mirror->rule));
  if (request.keep == "target") co_return answers::ResolvedConflicts{.count = count, .pending = 0};
  HANSA_CO_TRY(const std::size_t pending, co_await await_replacements(*mirror, {ids.begin(), ids.end()}));
  co_return answers::ResolvedConflicts{.count = count, .pending = pending};
}

api::Reply<answers::DecidedDeletes> post_confirm_deletes(RoutePorts ports, api::AdminCall& call,
                                                         const requests::PushMirrorDeletes& request) {
  HANSA_CO_TRY(const auto mirror, ports.mirrors.find(request.mirror));
  HANSA_CO_RETURN_IF_ERROR(co_await mirror->backlog.catch_up());
  const std::vector<ItemId> ids = mirror->backlog.find(is_held);
  // The caller must name the exact number, so that it does not confirm deletes that came after it read the status.
  if (!request.keep_target && ids.size() != request.count.value_or(0)) {
    co_return make_error(ErrorCode::wrong_state, Subject::request,
                         fmt::format("{2} waiting for {1}; see the status, then confirm them with "
                                     "--count {0}, or drop them with --keep-target",
                                     ids.size(), mirror->rule.settings.connection.urls.front(),
                                     format_count(ids.size(), "delete is", "deletes are")));
  }
  audit_decision(ports, call, "push_mirror_deletes_decided", request.mirror);
  const auto decision = request.keep_target ? keep_target : allow_deletion;
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror->rule, ids, decision));
  HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(mirror->rule, [](RuleRecord& record) {
    record.holds_deletes = false;
    record.recent_deletes = 0;
  }));
  co_return answers::DecidedDeletes{.count = count};
}

// The rule need not be configured any more, because a reset is the way to delete the records of a removed rule.
api::Reply<api::Nothing> post_reset(RoutePorts ports, api::AdminCall& call, const requests::PushMirrorReset& request) {
  if (request.mirror.contains('/')) co_return invalid_field("mirror", "must not contain a slash");
  const auto mirror = ports.mirrors.find(request.mirror);
  audit_decision(ports, call, "push_mirror_reset", request.mirror);
  HANSA_CO_TRY(const bool had_records, co_await end_epoch(ports.catalog, request.mirror, !mirror));
  if (!mirror && !had_records) co_return mirror.error();
  co_return api::Nothing{};
}

}  // namespace

Result<ImageName> parse_image_name(std::string_view text) {
  const std::size_t at = text.find('@');
  const std::string_view named = text.substr(0, at);
  const std::size_t colon = named.find(':');
  const auto repository = oci::RepositoryName::parse(named.substr(0, colon));
  const auto tag = oci::Tag::parse(colon == std::string_view::npos ? "" : named.substr(colon + 1));
  if (!repository || (named.contains(':') ? !tag : !text.contains('@'))) {
    return make_error(ErrorCode::invalid, Subject::request,
                      "the image must be REPOSITORY:TAG or REPOSITORY@DIGEST, without the registry");
  }
  ImageName image{*repository};
  if (tag) image.tag = *tag;
  if (!text.contains('@')) return image;
  HANSA_TRY(image.digest, oci::ShortDigest::parse(text.substr(at + 1)));
  return image;
}

std::vector<api::Route> routes(const Mirrors& mirrors, catalog::Catalog& catalog, Logger& log) {
  const RoutePorts ports{mirrors, catalog, log};
  const auto route = [ports](const auto& operation, auto handler) {
    return api::serve(operation, std::bind_front(handler, ports));
  };
  return {route(operations::push_mirror_status, get_status),
          route(operations::namespace_push_mirror_status, get_namespace_status),
          route(operations::compare_push_mirror, post_compare),
          route(operations::check_push_mirror, post_check),
          route(operations::resolve_push_mirror_conflicts, post_resolve),
          route(operations::confirm_push_mirror_deletes, post_confirm_deletes),
          route(operations::reset_push_mirror, post_reset),
          route(operations::push_mirror_arrival, get_arrival)};
}

}  // namespace hansa::push_mirror
