// The routes that list the vulnerabilities of many images (docs/reference/api.md, "Scan results").
#pragma once

#include <memory>
#include <vector>

#include "extensions/search/api/endpoint.h"

namespace hansa::api::search {

// The requests share the turns and the memory of `endpoint`. REQUIRES: Search::has_scans().
std::vector<Route> finding_routes(hansa::search::Search& search, const std::shared_ptr<Endpoint>& endpoint);

}  // namespace hansa::api::search
