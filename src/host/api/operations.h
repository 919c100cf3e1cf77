// The routes outside the distribution API: the unauthenticated health checks /livez, /readyz and /startupz, the status
// of the cluster, the token endpoint, and the metrics.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "host/api/route.h"

namespace hansa::api {

// The header of /readyz that names the member, so that its peers can verify its client URL.
inline constexpr std::string_view node_header = "Hansa-Node";

// The handler of /livez.
io::Task<Result<http::Response>> check_liveness(Call& call);

// Returns these routes. An empty `metrics_path` omits the metrics.
std::vector<Route> operation_routes(const std::string& metrics_path);

// Returns true if a route with Need::status may show error messages to this caller. A message can name any repository,
// and the permission to see the status does not include reading them.
bool may_see_errors(const Call& call);

}  // namespace hansa::api
