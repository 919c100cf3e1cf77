#include "extensions/sites/api/routes.h"

#include <functional>
#include <utility>

#include "extensions/sites/api/operations.h"
#include "extensions/sites/membership.h"
#include "extensions/sites/operations.h"
#include "host/api/admin/serve.h"
#include "registry/hooks.h"

namespace hansa::sites {
namespace {

using StatusWork = api::LongWork<answers::SiteStatus>;

api::Reply<answers::SiteStatus> get_status(Site& site, api::AdminCall& /*call*/) {
  return site.status();
}

api::Reply<answers::SiteInvitation> post_invitation(Site& site, api::AdminCall& call,
                                                    const requests::SiteInvitation& request) {
  const Member own{.name = request.name, .url = request.url, .authorities = request.authorities};
  HANSA_CO_TRY(const std::string invitation, co_await invite_site(site.ports(), request.site, own));
  call.audit("site_invited", request.site);
  co_return answers::SiteInvitation{.invitation = invitation};
}

api::Reply<answers::SiteStatus> post_join(Site& site, api::AdminCall& call, const requests::SiteJoin& request) {
  const Member own{.url = request.url, .authorities = request.authorities};
  const JoinOptions options{request.replace, DifferentSettings{request.allow_different_settings}};
  HANSA_CO_RETURN_IF_ERROR(co_await site.join(request.invitation, own, options));
  call.audit("site_joined", own.url);
  co_return co_await site.status();
}

api::Reply<answers::SiteStatus> post_unpairing(Site& site, api::AdminCall& call,
                                               const requests::SiteUnpairing& request) {
  HANSA_CO_RETURN_IF_ERROR(co_await unpair_site(site.ports(), request.site, request.force));
  call.audit("site_unpaired", request.site, request.force ? "force" : "");
  co_return co_await site.status();
}

api::Reply<answers::SiteStatus> post_allow_caches(Site& site, api::AdminCall& call) {
  HANSA_CO_RETURN_IF_ERROR(co_await allow_caches(site.ports()));
  call.audit("site_caches_allowed", "all sites");
  co_return co_await site.status();
}

Result<api::LongWork<answers::SiteComparison>> post_comparison(Site& site, api::AdminCall& /*call*/) {
  return api::LongWork<answers::SiteComparison>(std::bind_front(compare_sites, std::ref(site)));
}

Result<StatusWork> post_wait(Site& site, api::AdminCall& /*call*/, const requests::SiteWait& request) {
  return StatusWork(std::bind_front(await_copies, std::ref(site), std::chrono::seconds(request.timeout_seconds)));
}

Result<StatusWork> post_promotion(Site& site, api::AdminCall& call, const requests::SitePromotion& request) {
  // Only a local caller may force a promotion, because a disconnected standby still accepts the login of an
  // administrator whom the primary has deleted.
  if (request.force && !call.caller.privileges.local)
    return registry::policy_refusal(
        "a forced promotion needs a shell on a node of this site; run it there with CONFIG");
  call.audit("site_promotion_requested", "this site", request.force ? "force" : "");
  if (request.force) return StatusWork(std::bind_front(promote_by_force, std::ref(site)));
  return StatusWork(std::bind_front(switch_roles, std::ref(site), DifferentSettings{request.allow_different_settings}));
}

Result<StatusWork> post_rejoin(Site& site, api::AdminCall& call, const requests::SiteRejoin& request) {
  call.audit("site_rejoin_requested", "this site");
  return StatusWork(std::bind_front(rejoin_sites, std::ref(site), request.exported));
}

}  // namespace

void add_admin_routes(Site& site, std::vector<api::Route>& routes) {
  const auto add = [&](const auto& operation, auto handler) {
    routes.push_back(api::serve(operation, std::bind_front(handler, std::ref(site))));
  };
  add(operations::site_status, get_status);
  add(operations::compare_sites, post_comparison);
  add(operations::wait_for_sites, post_wait);
  add(operations::promote_site, post_promotion);
  add(operations::allow_caches_at_sites, post_allow_caches);
  add(operations::rejoin_sites, post_rejoin);
  add(operations::invite_site, post_invitation);
  add(operations::join_sites, post_join);
  add(operations::unpair_site, post_unpairing);
}

}  // namespace hansa::sites
