// The routes under /v2/_hansa/sites (docs/reference/openapi.yaml).
#pragma once

#include <vector>

#include "extensions/sites/site.h"
#include "host/api/route.h"

namespace hansa::sites {

// `site` must outlive the routes, whose handlers run on the first event loop.
std::vector<api::Route> routes(Site& site);

}  // namespace hansa::sites
