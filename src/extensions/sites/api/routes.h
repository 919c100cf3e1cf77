// The routes of paired sites, which api/operations.h declares. The arguments must outlive the routes.
#pragma once

#include <vector>

#include "extensions/sites/pull_exchange.h"
#include "extensions/sites/site.h"
#include "host/api/route.h"

namespace hansa::sites {

// Add the routes of `hansa sites`, and those that the other sites call.
void add_admin_routes(Site& site, std::vector<api::Route>& routes);
void add_site_routes(Site& site, PullExchange& pulls, std::vector<api::Route>& routes);

}  // namespace hansa::sites
