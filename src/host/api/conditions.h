// Connects requests to the conditions of the access policy (registry/auth/conditions.h).
#pragma once

#include <string>

#include "host/api/route.h"
#include "registry/auth/request_facts.h"

namespace hansa::api {

// Returns the facts of a request that matched a route.
auth::RequestFacts request_facts(const http::Request& request, const RouteTable::Match& match, io::WallTime now,
                                 Logger& log);

// Returns the message of the condition that refused a call, or an empty string if there is none.
std::string denial_reason(const Call& call, Need need);

}  // namespace hansa::api
