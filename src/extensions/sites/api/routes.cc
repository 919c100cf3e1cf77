#include "extensions/sites/api/routes.h"

#include <functional>
#include <utility>

#include "extensions/sites/membership.h"
#include "extensions/users/records.h"
#include "host/api/admin/route.h"
#include "host/api/body.h"
#include "host/api/spec_error.h"
#include "registry/auth/namespaces.h"

namespace hansa::sites {
namespace {

api::JsonAnswer get_status(Site& site, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await site.status();
}

api::JsonAnswer get_comparison(Site& site, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  co_return co_await site.compare();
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
  HANSA_CO_RETURN_IF_ERROR(co_await join_sites(site.ports(), invitation, own, replace));
  call.audit("site_joined", own.url);
  co_return co_await site.status();
}

api::JsonAnswer post_unpairing(Site& site, api::AdminCall& call) {
  const auto name = call.body.required<std::string>("site");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  HANSA_CO_RETURN_IF_ERROR(co_await unpair_site(site.ports(), name));
  call.audit("site_unpaired", name);
  co_return co_await site.status();
}

api::JsonAnswer post_promotion(Site& site, api::AdminCall& call) {
  const bool force = call.body.flag("force");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  HANSA_CO_RETURN_IF_ERROR(co_await site.promote(force));
  call.audit("site_promoted", "this site", force ? "force" : "");
  co_return co_await site.status();
}

api::JsonAnswer post_disabled(Site& site, api::AdminCall& call) {
  const auto kind = call.body.required<std::string>("kind");
  call.body.require("name");
  std::string name = call.body.word("name", max_field_bytes / 2);
  const bool disabled = call.body.required<bool>("disabled");
  if (!auth::namespace_of_robot(name).empty()) name.erase(0, auth::robot_prefix.size());
  const std::map<std::string, std::string_view> prefixes = {
      {"user", users::user_prefix}, {"robot", accounts::keys::robot_prefix}, {"key", accounts::keys::api_key_prefix}};
  if (!prefixes.contains(kind)) call.body.refuse("kind", "must be user, robot or key");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  const std::string key = std::string(prefixes.at(kind)) + name;
  const bool is_external = kind == "user" && site.ports().may_be_external_user(name);
  catalog::Planner planner = [&](const catalog::Planning& planning) {
    return plan_local_disable(planning, key, disabled, is_external);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await site.ports().catalog.barrier());  // No commit checks a plan that is empty.
  HANSA_CO_RETURN_IF_ERROR(co_await site.ports().catalog.submit(std::move(planner), catalog::Weight::heavy));
  call.audit(disabled ? "disabled_at_site" : "enabled_at_site", label_of(key));
  co_return co_await site.status();
}

// Unknown fields are ignored, because the other site may have a later version.
io::Task<Result<http::Response>> post_exchange(Site& site, api::AdminCall& call) {
  const Result<Json> answer = co_await site.answer(call.body.json());
  if (answer) co_return api::json_response(format_json(*answer));
  // As an error, this would become a request to log in, which hides the reason.
  if (answer.error().code == ErrorCode::denied) co_return api::error_response(answer.error());
  co_return answer.error();
}

}  // namespace

std::vector<api::Route> routes(Site& site) {
  using api::Need;
  using http::Method;
  std::vector<api::Route> all;
  const auto add = [&](api::AdminRoute route, api::JsonAnswer (*handler)(Site&, api::AdminCall&)) {
    route.first_loop = true;
    all.push_back(api::json_route(std::move(route), std::bind_front(handler, std::ref(site))));
  };
  add({Method::get, sites_path, Need::admin}, get_status);
  add({Method::get, "/v2/_hansa/sites/compare", Need::admin}, get_comparison);
  add({Method::post, "/v2/_hansa/sites/invite", Need::local}, post_invitation);
  add({Method::post, "/v2/_hansa/sites/join", Need::local}, post_join);
  add({Method::post, "/v2/_hansa/sites/unpair", Need::local}, post_unpairing);
  add({Method::post, "/v2/_hansa/sites/promote", Need::full_admin}, post_promotion);
  add({Method::post, "/v2/_hansa/sites/disabled", Need::full_admin}, post_disabled);
  // Neither the queue of anonymous callers nor the rate limit of clients may delay a revocation.
  all.push_back(api::response_route({.method = Method::post,
                                     .pattern = exchange_path,
                                     .need = Need::nothing,
                                     .body_limit = max_message_bytes,
                                     .read_only = true,
                                     .first_loop = true,
                                     .logged = false,
                                     .takes_turn = false},
                                    std::bind_front(post_exchange, std::ref(site))));
  all.back().rate_limited = false;
  return all;
}

}  // namespace hansa::sites
