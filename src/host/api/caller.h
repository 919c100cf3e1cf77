// The second check of a request's login. Call it on the request's executor.
#pragma once

#include "host/api/route.h"

namespace hansa::api {

// Replaces Call::caller and Call::access with the rights that the credentials have now. A handler calls it after
// reading the body, because the client decides when that arrives, and may have lost its rights by then.
//
// Fails like auth::Authenticator::authenticate(), or with ErrorCode::denied if the caller has lost its account or is no
// longer an administrator.
io::Task<Result<void>> renew_caller(Call& call);

}  // namespace hansa::api
