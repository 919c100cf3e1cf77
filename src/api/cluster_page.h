// Serves the cluster status page at GET /cluster, from the files in ui/cluster. The page is static, and its script
// polls GET /v2/_hansa/cluster every two seconds.
//
// The page requires the same authentication as its data, so that the browser asks for the password when it opens. Its
// Content-Security-Policy forbids inline scripts, frames and other origins.
#pragma once

#include <vector>

#include "api/route.h"

namespace hansa::api {

std::vector<Route> cluster_page_routes();

}  // namespace hansa::api
