// The admin routes that explain, list and change the kinds of repositories, and that settle stale tags.
#pragma once

#include <vector>

#include "catalog/catalog.h"
#include "extensions/mirror/mirror.h"
#include "host/api/route.h"
#include "registry/maintenance/options.h"

namespace hansa::mirror::kinds {

// The arguments must outlive the routes.
void add_kind_routes(std::vector<api::Route>& routes, catalog::Catalog& catalog, const Mirror& mirror,
                     const maintenance::Options& maintenance);

}  // namespace hansa::mirror::kinds
