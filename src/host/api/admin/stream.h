// Turns a long operation into the response that host/api/admin/progress.h describes.
#pragma once

#include "host/api/admin/progress.h"
#include "host/api/route.h"

namespace hansa::api {

// How often the login of a running operation is checked. The operation is cancelled if the login has been revoked or
// has expired, or if has_lost_rights() (host/api/caller.h) is true. The expiry of a workload's token only ends the
// checks.
inline constexpr io::Duration stream_login_interval = std::chrono::seconds(5);

// The operation starts at the first read of the body, which follows the request's audit line, and is cancelled when the
// body is destroyed. Fails like AdminLimits::admit_long_operation(). Call it on the request's executor.
Result<http::Response> stream_response(const Call& call, LongOperation operation);

}  // namespace hansa::api
