// The checks of a request's caller. Call them on the request's executor.
#pragma once

#include "host/api/route.h"

namespace hansa::api {

// Fails with ErrorCode::denied unless the caller has what the route needs. For a repository this check is coarse, and
// the registry makes the precise one.
Result<void> check_need(const Call& call, const Route& route);

// Returns true if a caller has lost its account or is no longer an administrator.
bool has_lost_rights(const auth::Privileges& before, const auth::Privileges& now);

// Replaces Call::caller and Call::access with the rights that the credentials have now. Call it after
// reading the body, because the client decides when that arrives, and may have lost its rights by then.
//
// Fails like auth::Authenticator::authenticate(), or with ErrorCode::denied if the caller has lost its account or is no
// longer an administrator.
io::Task<Result<void>> renew_caller(Call& call);

}  // namespace hansa::api
