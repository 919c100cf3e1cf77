// Combines a login with the configured policy into the rights of one request. Pure functions.
#pragma once

#include <memory>

#include "registry/auth/authenticator.h"
#include "registry/auth/settings.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth {

// Returns true if the configuration lets a caller that proved no identity go on to the policy.
bool admits_anonymous(const AuthSettings& settings, const Resource& target);

// `scope` is that of the request's own token, or null if it has none.
Admission admit(const AuthSettings& settings, const Credentials& credentials, Login login, const TablePtr& namespaces,
                std::shared_ptr<const TokenScope> scope = nullptr);

}  // namespace hansa::auth
