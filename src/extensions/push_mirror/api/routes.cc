#include "extensions/push_mirror/api/routes.h"

#include <fmt/core.h>

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "catalog/query/history.h"
#include "extensions/push_mirror/api/reports.h"
#include "extensions/push_mirror/state/commits.h"
#include "host/api/admin/route.h"

namespace hansa::push_mirror {
namespace {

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

template <class Question>
Result<Question> question_of_site(const api::AdminCall& call) {
  const auth::Identity& caller = call.access.identity();
  if (caller.method != auth::Method::site) {
    return make_error(caller.anonymous() ? ErrorCode::unauthenticated : ErrorCode::denied, Subject::request,
                      "only a paired site may ask this");
  }
  return decode_fields<Question>(call.text, Strictness::complete);
}

api::JsonAnswer post_admission(WriteGuard& guard, api::AdminCall& call) {
  HANSA_CO_TRY(auto change, question_of_site<Proposal>(call));
  const std::string site = call.access.identity().user.substr(auth::site_prefix.size());
  HANSA_CO_TRY(const Admission admission, co_await guard.answer(site, std::move(change)));
  co_return json_of(admission);
}

api::JsonAnswer post_pulls(PullExchange& pulls, api::AdminCall& call) {
  HANSA_CO_TRY(auto question, question_of_site<PullsQuestion>(call));
  HANSA_CO_TRY(const PullsAnswer answer, co_await pulls.answer(std::move(question)));
  co_return json_of(answer);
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
    HANSA_CO_TRY(digest, co_await ports.catalog.read_current(io::Pool::query, expand));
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

api::JsonAnswer post_resolve(RoutePorts ports, api::AdminCall& call) {
  const std::string keep = call.body.word("keep");
  if (keep != "source" && keep != "target") call.body.refuse("keep", "must be source or target");
  const std::string image = call.body.text("image").value_or("");
  const bool refused = call.body.flag("refused");
  if (int{!image.empty()} + int{call.body.flag("all")} + int{refused} != 1) {
    call.body.refuse("image", "name one image, or all conflicts, or the refused changes");
  }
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
  const auto was_refused = [](const ItemId&, const Backlog::Entry& entry) { return entry.refused; };
  const std::size_t left = image.empty() && !refused ? mirror->backlog.find(was_refused).size() : 0;
  const auto edit = [&](const Item& item) -> std::optional<ItemRecord> {
    if (image.empty() && is_refused(item) != refused) return std::nullopt;
    return keep == "source" ? keep_source(item) : keep_target(item);
  };
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror->rule, ids, edit));
  if (count == 0 && !image.empty()) {
    co_return make_error(ErrorCode::wrong_state, Subject::request, image + " has no conflict; see the status");
  }
  if (count > 0) HANSA_CO_RETURN_IF_ERROR(co_await request_check(mirror->rule));
  Json answer{{"count", count}};
  if (left > 0) answer["refused"] = left;
  co_return answer;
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
                         fmt::format("{0} deletes are waiting for {1}; see the status, then confirm them with "
                                     "--count {0}, or drop them with --keep-target",
                                     ids.size(), mirror->rule.settings.connection.urls.front()));
  }
  audit_decision(ports, call, "push_mirror_deletes_decided");
  HANSA_CO_TRY(const auto count, co_await edit_items(mirror->rule, ids, keeps ? keep_target : allow_deletion));
  HANSA_CO_RETURN_IF_ERROR(co_await edit_rule(mirror->rule, [](RuleRecord& record) {
    record.holds_deletes = false;
    record.recent_deletes = 0;
  }));
  co_return Json{{"count", count}};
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
  const auto post = [ports](const char* path, Handler handler, bool read_only = false) {
    return api::json_route(
        {.method = http::Method::post, .pattern = path, .need = api::Need::admin, .read_only = read_only},
        std::bind_front(handler, ports));
  };
  return {api::json_route({.pattern = admin_path, .need = api::Need::admin}, std::bind_front(get_status, ports)),
          api::json_route({.pattern = "/v2/_hansa/namespaces/{namespace}/push-mirrors", .need = api::Need::identity},
                          std::bind_front(get_namespace_status, ports)),
          post("/v2/_hansa/admin/push-mirrors/compare", post_compare, /*read_only=*/true),
          post("/v2/_hansa/admin/push-mirrors/check", post_check),
          post("/v2/_hansa/admin/push-mirrors/resolve", post_resolve),
          post("/v2/_hansa/admin/push-mirrors/confirm-deletes", post_confirm_deletes),
          post("/v2/_hansa/admin/push-mirrors/reset", post_reset),
          api::json_route(
              {.pattern = "/v2/{name}/_hansa/push-mirrors/{reference}", .need = api::Need::read, .takes_turn = false},
              std::bind_front(get_arrival, ports))};
}

// These take no turns, because the sender limits them and its backlog must not keep administrators waiting.
std::vector<api::Route> site_routes(WriteGuard& guard, PullExchange& pulls) {
  const auto route = [](const std::string& path) {
    return api::AdminRoute{.method = http::Method::post,
                           .pattern = "/v2/" + path,
                           .need = api::Need::identity,
                           .read_only = true,
                           .takes_turn = false};
  };
  return {api::json_route(route(admission_path), std::bind_front(post_admission, std::ref(guard))),
          api::json_route(route(pulls_path), std::bind_front(post_pulls, std::ref(pulls)))};
}

}  // namespace hansa::push_mirror
