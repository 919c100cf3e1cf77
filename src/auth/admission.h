// Combines a login with the configured policy into the rights of one request. Pure functions.
#pragma once

#include <memory>

#include "auth/authenticator.h"
#include "auth/settings.h"
#include "auth/token_scope.h"

namespace hansa::auth {

// `scope` is that of the request's own token, or null if it has none.
Admission admit(const AuthSettings& settings, const Credentials& credentials, Login login,
                std::shared_ptr<const TokenScope> scope = nullptr);

}  // namespace hansa::auth
