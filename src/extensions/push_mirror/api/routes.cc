#include "extensions/push_mirror/api/routes.h"

#include <fmt/core.h>

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "base/io/wait.h"
#include "base/size_text.h"
#include "catalog/query/history.h"
#include "extensions/push_mirror/api/answers.h"
#include "extensions/push_mirror/api/reports.h"
#include "extensions/push_mirror/state/commits.h"
#include "extensions/push_mirror/state/item_reader.h"
#include "host/api/admin/route.h"

namespace hansa::push_mirror {
namespace {

constexpr io::Duration max_replacement_wait = std::chrono::seconds(10);
constexpr io::Duration replacement_poll_interval = std::chrono::milliseconds(100);

struct RoutePorts {
  const Mirrors& mirrors;
  catalog::Catalog& catalog;
  Logger& log;
};

// Returns the mirror that the body names. Call it after all other fields were read, because it finishes the request.
Result<std::shared_ptr<PushMirror>> requested_mirror(RoutePorts ports, api::AdminCall& call) {
  const auto name = call.body.required<std::string>("mirror");
  HANSA_RETURN_IF_ERROR(call.finish());
  return ports.mirrors.find(name);
}

// Records a decision before it is carried out. It can take many commits, so one that fails may have had an effect.
void audit_decision(RoutePorts ports, const api::AdminCall& call, std::string_view action) {
  const std::string request = format_json(call.body.json());
  call.audit(action, json_string(call.body.json(), "mirror"), request);
  ports.log.info("began to change a push mirror",
                 {{"action", action}, {"request", request}, {"user", call.access.identity().user}});
}

// A check also retries the failed items at once, such as a tag whose signature had a conflict.
io::Task<Result<RuleRecord>> request_check(const Rule& rule) {
  return edit_rule(rule, [](RuleRecord& record) { ++record.checks_requested; });
}

api::JsonAnswer get_status(RoutePorts ports, api::AdminCall& /*call*/) {
  return report_status(ports.mirrors);
}

api::JsonAnswer get_namespace_status(RoutePorts ports, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  const std::string name = call.path("namespace");
  const auth::Role role = call.access.policy()->role_in(call.access.identity(), name);
  if (call.caller.privileges.admin || role == auth::Role::owner) co_return co_await report_status(ports.mirrors, name);
  if (role == auth::Role::none)
    co_return make_error(ErrorCode::not_found, Subject::request, "you are in no namespace " + name);
  co_return make_error(ErrorCode::denied, Subject::request, "only an owner of " + name + " may see its replication");
}

// This route is limited by PushMirror::confirmations and takes no turn of the admin API. It waits for the target, so
// the pipelines that poll during a target's outage would otherwise use up the turns of all users.
api::JsonAnswer get_arrival(RoutePorts ports, api::AdminCall& call) {
  const auto expected = call.query.text("digest");
  // A script with an unset variable must not be told that its image has arrived.
  if (call.request.query.get("digest") == "") call.query.refuse("digest", "must not be empty");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  ImageName image{call.repository};
  if (expected) {
    HANSA_CO_TRY(image.digest, oci::ShortDigest::parse(*expected));
  }
  if (call.parameter.contains(':')) {
    HANSA_CO_TRY(image.digest, oci::ShortDigest::parse(call.parameter));
  } else {
    HANSA_CO_TRY(image.tag, oci::Tag::parse(call.parameter));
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

api::JsonAnswer post_compare(RoutePorts ports, api::AdminCall& call) {
  const auto repository = call.body.optional<oci::RepositoryName>("repository");
  const std::string last = call.body.text("last").value_or("");
  if (!last.empty() && !oci::parse_reference(last)) call.body.refuse("last", "must be the \"next\" of an answer");
  HANSA_CO_TRY(const auto mirror, requested_mirror(ports, call));
  if (!repository) co_return co_await report_repositories(mirror->rule);
  auto differences = co_await report_differences(mirror->rule, *repository, last);
  if (differences || differences.error().code == ErrorCode::cancelled) co_return differences;
  // Every other error becomes 503, because the client would take the target's 401 or 404 for this registry's.
  co_return make_error(ErrorCode::unavailable,
                       "failed to compare " + repository->text() + ": " + differences.error().message);
}

api::JsonAnswer post_check(RoutePorts ports, api::AdminCall& call) {
  HANSA_CO_TRY(const auto mirror, requested_mirror(ports, call));
  HANSA_CO_RETURN_IF_ERROR(co_await request_check(mirror->rule));
  co_return Json::object();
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

api::JsonAnswer post_resolve(RoutePorts ports, api::AdminCall& call) {
  const std::string keep = call.body.word("keep");
  if (keep != "source" && keep != "target") call.body.refuse("keep", "must be source or target");
  const std::string image = call.body.text("image").value_or("");
  if (image.empty() != call.body.flag("all")) call.body.refuse("image", "name one image, or all conflicts");
  HANSA_CO_TRY(const auto mirror, requested_mirror(ports, call));
  HANSA_CO_RETURN_IF_ERROR(co_await mirror->backlog.catch_up());
  std::vector<ItemId> ids;
  if (image.empty()) {
    ids = mirror->backlog.find([](const ItemId&, const auto& entry) { return entry.state == State::conflict; });
  } else {
    HANSA_CO_TRY(ItemId id, item_named(mirror->backlog, image));
    ids.push_back(std::move(id));
  }
  audit_decision(ports, call, "push_mirror_conflicts_decided");
  const auto decision = keep == "source" ? keep_source : keep_target;
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror->rule, ids, decision));
  if (count == 0 && !image.empty()) {
    co_return make_error(ErrorCode::wrong_state, Subject::request, image + " has no conflict; see the status");
  }
  if (count > 0) HANSA_CO_RETURN_IF_ERROR(co_await request_check(mirror->rule));
  if (keep == "target") co_return json_of(answers::ResolvedConflicts{.count = count, .pending = 0});
  HANSA_CO_TRY(const std::size_t pending, co_await await_replacements(*mirror, {ids.begin(), ids.end()}));
  co_return json_of(answers::ResolvedConflicts{.count = count, .pending = pending});
}

api::JsonAnswer post_confirm_deletes(RoutePorts ports, api::AdminCall& call) {
  const bool keeps = call.body.flag("keepTarget");
  const std::uint64_t confirmed = call.body.optional<std::uint64_t>("count").value_or(0);
  HANSA_CO_TRY(const auto mirror, requested_mirror(ports, call));
  HANSA_CO_RETURN_IF_ERROR(co_await mirror->backlog.catch_up());
  const std::vector<ItemId> ids = mirror->backlog.find(is_held);
  // The caller must name the exact number, so that it does not confirm deletes that came after it read the status.
  if (!keeps && ids.size() != confirmed) {
    co_return make_error(ErrorCode::wrong_state, Subject::request,
                         fmt::format("{2} waiting for {1}; see the status, then confirm them with "
                                     "--count {0}, or drop them with --keep-target",
                                     ids.size(), mirror->rule.settings.connection.urls.front(),
                                     format_count(ids.size(), "delete is", "deletes are")));
  }
  audit_decision(ports, call, "push_mirror_deletes_decided");
  const auto decision = keeps ? keep_target : allow_deletion;
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror->rule, ids, decision));
  HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(mirror->rule, [](RuleRecord& record) {
    record.holds_deletes = false;
    record.recent_deletes = 0;
  }));
  co_return json_of(answers::DecidedDeletes{.count = count});
}

// The rule need not be configured any more, because a reset is the way to delete the records of a removed rule.
api::JsonAnswer post_reset(RoutePorts ports, api::AdminCall& call) {
  const std::string name = call.body.word("mirror");
  if (name.contains('/')) call.body.refuse("mirror", "must not contain a slash");
  const auto mirror = requested_mirror(ports, call);
  if (!mirror && mirror.error().code != ErrorCode::not_found) co_return mirror.error();
  audit_decision(ports, call, "push_mirror_reset");
  HANSA_CO_TRY(const bool had_records, co_await end_epoch(ports.catalog, name, !mirror));
  if (!mirror && !had_records) co_return mirror.error();
  co_return Json::object();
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
  using Handler = api::JsonAnswer (*)(RoutePorts, api::AdminCall&);
  const auto post = [ports](const char* path, catalog::Modes modes, Handler handler, bool read_only = false) {
    return api::json_route({.method = http::Method::post,
                            .pattern = path,
                            .need = api::Need::admin,
                            .modes = modes,
                            .read_only = read_only},
                           std::bind_front(handler, ports));
  };
  return {api::json_route({.pattern = admin_path, .need = api::Need::admin, .modes = catalog::modes::all},
                          std::bind_front(get_status, ports)),
          api::json_route({.pattern = "/v2/_hansa/namespaces/{namespace}/push-mirrors",
                           .need = api::Need::identity,
                           .modes = catalog::modes::serving},
                          std::bind_front(get_namespace_status, ports)),
          post("/v2/_hansa/admin/push-mirrors/compare", catalog::modes::all, post_compare, /*read_only=*/true),
          post("/v2/_hansa/admin/push-mirrors/check", catalog::modes::primary, post_check),
          post("/v2/_hansa/admin/push-mirrors/resolve", catalog::modes::primary, post_resolve),
          post("/v2/_hansa/admin/push-mirrors/confirm-deletes", catalog::modes::primary, post_confirm_deletes),
          post("/v2/_hansa/admin/push-mirrors/reset", catalog::modes::primary, post_reset),
          api::json_route({.pattern = "/v2/{name}/_hansa/push-mirrors/{reference}",
                           .need = api::Need::read,
                           .modes = catalog::modes::serving,
                           .takes_turn = false},
                          std::bind_front(get_arrival, ports))};
}

}  // namespace hansa::push_mirror
