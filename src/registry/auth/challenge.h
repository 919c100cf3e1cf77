// Decides when a caller without credentials is challenged, and with which WWW-Authenticate value (RFC 7617, RFC 6750
// section 3, and the distribution project's token specification). Pure functions.
#pragma once

#include <string>

#include "registry/auth/authenticator.h"
#include "registry/auth/settings.h"

namespace hansa::auth {

// Returns true if the request has an Authorization field that is not empty. Some clients send "Basic Og==", an empty
// user and password, when they have no credentials.
bool has_authorization(const Credentials& credentials);

// Returns true if a caller that proved no identity may go on to the policy.
bool admits_anonymous(const AuthSettings& settings, const Target& target);

// Returns true if an anonymous request gets 401 although the policy admits it, because the client would otherwise never
// send the login that it has. This concerns the /v2/ ping under a policy that mixes anonymous and authenticated rights.
bool must_be_asked_to_log_in(const AuthSettings& settings, const Credentials& credentials);

std::string challenge_for(const AuthSettings& settings, const Credentials& credentials, Refusal refusal);

}  // namespace hansa::auth
