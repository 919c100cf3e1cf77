// Chooses the members of an error's "detail" object that name what the error is about. The keys are those of zot.
#pragma once

#include "host/api/route.h"
#include "host/api/spec_error.h"

namespace hansa::api {

// Returns the error's own details and some of "name", "reference", "digest", "digest-algorithm", "session_id" and
// "mediaType" for a request that matched a route. Adds none of these for 401 and 403, which must look the same for all
// content, or for server errors.
ErrorDetail error_detail(const Error& error, const http::Request& request, const RouteTable::Match& match);

}  // namespace hansa::api
