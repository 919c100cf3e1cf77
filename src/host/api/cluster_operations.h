// The administrators' route for the operations of `hansa cluster`.
#pragma once

#include <functional>
#include <string>

#include "host/api/route.h"

namespace hansa::api {

// Takes the words of the command line (host/node/operation.h). It is called on any event loop.
using ClusterOperation = std::function<io::Task<Result<std::string>>(std::string operation, std::string argument)>;

// Returns the route for POST /v2/_hansa/cluster/{operation}[?member=ID], or ?count=R for "replicas".
Route cluster_operation_route(ClusterOperation run);

}  // namespace hansa::api
