#include "extensions/sites/api/routes.h"

#include <functional>
#include <utility>

#include "extensions/sites/membership.h"
#include "extensions/sites/operations.h"
#include "host/api/admin/route.h"
#include "registry/hooks.h"

namespace hansa::sites {
namespace {

using HttpAnswer = io::Task<Result<http::Response>>;

// guard_changes() refuses every commit, but too late for an upload, and for a route that reports failures item by item.
bool is_refused_early(const api::Route& route) {
  for (const char* last : {"/restores", "/apply", "/user-imports", "/gc/undo"}) {
    if (route.pattern.ends_with(last)) return true;
  }
  return route.need == api::Need::push || route.need == api::Need::remove;
}

// The ping, a token and the caller's description show nothing of the registry, and a login needs them.
bool admits(Role role, const api::Route& route, const api::Call& call) {
  if (role == Role::primary) return true;
  if (is_refused_early(route)) return false;
  if (role == Role::standby || call.caller.privileges.admin || call.access.is_admin()) return true;
  return route.pattern == "/v2/" || route.pattern.ends_with("/token") || route.pattern == "/v2/_hansa/me";
}

// A refusal is final, so it must not come from a view that lacks a promotion.
HttpAnswer serve_if_admitted(Site& site, const api::Route& route, api::Call& call) {
  catalog::Catalog& catalog = site.ports().catalog;
  HANSA_CO_TRY(auto pairing, catalog.read(read_pairing));
  if (pairing && !admits(pairing->self.role, route, call) && co_await catalog.barrier()) {
    HANSA_CO_TRY(pairing, catalog.read(read_pairing));
  }
  if (!pairing || admits(pairing->self.role, route, call)) co_return co_await route.handler(call);
  if (pairing->self.role != Role::joining || !admits(Role::standby, route, call))
    co_return refusal_of_changes(*pairing);
  co_return make_error(ErrorCode::unavailable, Subject::request,
                       "this standby is still comparing itself with its primary");
}

api::JsonAnswer get_status(Site& site, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await site.status();
}

Member own_address(api::AdminCall& call) {
  return {.url = call.body.word("url"), .authorities = call.body.optional<std::string>("authorities").value_or("")};
}

api::JsonAnswer post_invitation(Site& site, api::AdminCall& call) {
  const auto invited = call.body.required<std::string>("site");
  Member own = own_address(call);
  own.name = call.body.word("name");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  HANSA_CO_TRY(const std::string invitation, co_await invite_site(site.ports(), invited, std::move(own)));
  call.audit("site_invited", invited);
  co_return Json{{"invitation", invitation}};
}

api::JsonAnswer post_join(Site& site, api::AdminCall& call) {
  const auto invitation = call.body.required<std::string>("invitation");
  const Member own = own_address(call);
  const bool replace = call.body.flag("replace");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  HANSA_CO_RETURN_IF_ERROR(co_await site.join(invitation, own, replace));
  call.audit("site_joined", own.url);
  co_return co_await site.status();
}

api::JsonAnswer post_unpairing(Site& site, api::AdminCall& call) {
  const auto name = call.body.required<std::string>("site");
  const bool force = call.body.flag("force");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  HANSA_CO_RETURN_IF_ERROR(co_await unpair_site(site.ports(), name, force));
  call.audit("site_unpaired", name, force ? "force" : "");
  co_return co_await site.status();
}

Result<api::LongOperation> post_comparison(Site& site, api::AdminCall& call) {
  HANSA_RETURN_IF_ERROR(call.finish());
  return api::LongOperation(std::bind_front(compare_sites, std::ref(site)));
}

Result<api::LongOperation> post_wait(Site& site, api::AdminCall& call) {
  constexpr std::uint64_t max_seconds = 7 * 24 * 3600;
  const auto seconds = call.body.required<std::uint64_t>("timeoutSeconds");
  if (seconds > max_seconds) call.body.refuse("timeoutSeconds", "must be at most a week");
  HANSA_RETURN_IF_ERROR(call.finish());
  return api::LongOperation(std::bind_front(await_copies, std::ref(site), std::chrono::seconds(seconds)));
}

Result<api::LongOperation> post_promotion(Site& site, api::AdminCall& call) {
  const bool force = call.body.flag("force");
  HANSA_RETURN_IF_ERROR(call.finish());
  // A site that is cut off or fenced still admits an administrator whom the primary has deleted.
  if (force && !call.caller.privileges.local)
    return registry::policy_refusal(
        "a forced promotion needs a shell on a node of this site; run it there with CONFIG");
  call.audit("site_promotion_requested", "this site", force ? "force" : "");
  return api::LongOperation(std::bind_front(force ? promote_by_force : switch_roles, std::ref(site)));
}

Result<api::LongOperation> post_rejoin(Site& site, api::AdminCall& call) {
  const auto exported = call.body.required<std::string>("exported");
  HANSA_RETURN_IF_ERROR(call.finish());
  call.audit("site_rejoin_requested", "this site");
  return api::LongOperation(std::bind_front(rejoin_sites, std::ref(site), exported));
}

}  // namespace

void guard_routes(Site& site, std::vector<api::Route>& routes) {
  for (api::Route& route : routes) {
    if (route.need == api::Need::nothing) continue;  // These serve logins and the files of the web UI.
    route.handler = [&site, inner = route](api::Call& call) {
      return admits(site.role(), inner, call) ? inner.handler(call) : serve_if_admitted(site, inner, call);
    };
  }
}

void add_admin_routes(Site& site, std::vector<api::Route>& routes) {
  using api::Need;
  const auto post = [](const char* path, Need need) {
    return api::AdminRoute{.method = http::Method::post,
                           .pattern = path,
                           .need = need,
                           .read_only = need == Need::admin,
                           .first_loop = true};
  };
  const auto bound = [&site](auto handler) { return std::bind_front(handler, std::ref(site)); };
  routes.insert(routes.end(),
                {api::json_route({.pattern = sites_path, .need = Need::admin, .first_loop = true}, bound(get_status)),
                 api::stream_route(post("/v2/_hansa/sites/compare", Need::admin), bound(post_comparison)),
                 api::stream_route(post("/v2/_hansa/sites/wait", Need::admin), bound(post_wait)),
                 api::stream_route(post("/v2/_hansa/sites/promote", Need::full_admin), bound(post_promotion)),
                 api::stream_route(post("/v2/_hansa/sites/rejoin", Need::local), bound(post_rejoin)),
                 api::json_route(post("/v2/_hansa/sites/invite", Need::local), bound(post_invitation)),
                 api::json_route(post("/v2/_hansa/sites/join", Need::local), bound(post_join)),
                 api::json_route(post("/v2/_hansa/sites/unpair", Need::local), bound(post_unpairing))});
}

}  // namespace hansa::sites
