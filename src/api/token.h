// The token endpoint for docker (see auth/token.h), and the challenge that points clients to it.
#pragma once

#include <string>

#include "api/route.h"

namespace hansa::api {

// Returns the WWW-Authenticate value that sends a client to the token endpoint at `external_url`. `refused` means that
// the client's token was rejected.
//
// Returns an empty string if `external_url` is empty. The Host header is not a safe substitute, because a proxy may
// have replaced it, and clients would then send passwords to another server or unencrypted.
std::string token_challenge(const std::string& external_url, bool refused);

// Returns the route for GET /v2/_hansa/token, which issues {"token": ...} to authenticated and anonymous clients.
// Parameters such as `scope` and `service` are ignored, because a token carries its user's permissions at the time of
// use.
Route token_route();

}  // namespace hansa::api
