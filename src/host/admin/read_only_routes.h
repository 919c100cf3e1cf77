// The routes of `hansa read-only`.
#pragma once

#include <vector>

#include "catalog/catalog.h"
#include "host/api/route.h"

namespace hansa::admin {

// `catalog` must outlive the routes.
void add_read_only_routes(catalog::Catalog& catalog, std::vector<api::Route>& routes);

}  // namespace hansa::admin
