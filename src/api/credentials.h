// Extracts what authentication needs from a request.
#pragma once

#include "api/cors.h"
#include "auth/credentials.h"
#include "http/protocol/message.h"

namespace hansa::api {

// Returns the credentials of `request`, without a target. Cookies are left out unless may_use_cookies() agrees.
auth::Credentials credentials_of(const http::Request& request, const Cors& cors);

}  // namespace hansa::api
