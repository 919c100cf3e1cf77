// Combines a login with the configured policy into the rights of one request. Pure functions.
#pragma once

#include <memory>

#include "registry/auth/authenticator.h"
#include "registry/auth/settings.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth {

// `scope` is that of the request's own token, or null if it has none.
Admission admit(const AuthSettings& settings, const Credentials& credentials, Login login,
                std::shared_ptr<const TokenScope> scope = nullptr);

}  // namespace hansa::auth
