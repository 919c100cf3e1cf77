// The admin routes that explain, list and change the kinds of repositories.
#pragma once

#include <vector>

#include "catalog/catalog.h"
#include "extensions/mirror/mirror.h"
#include "host/api/route.h"

namespace hansa::mirror::kinds {

// The catalog and the mirror must outlive the routes.
void add_kind_routes(std::vector<api::Route>& routes, catalog::Catalog& catalog, const Mirror& mirror);

}  // namespace hansa::mirror::kinds
