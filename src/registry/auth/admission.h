// Combines a login with the configured policy into the rights of one request. Pure functions.
#pragma once

#include <memory>

#include "registry/auth/authenticator.h"
#include "registry/auth/settings.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth {

// Returns true if the configuration admits a request without credentials: no login method is configured, some pattern
// has an anonymousPolicy, or `target` is the metrics and they are public. The policy still checks each action.
bool admits_anonymous(const AuthSettings& settings, const Resource& target);

// Returns the rights of `login` for this request. `namespaces` is null if there are none. If the request carries one of
// Hansa's own tokens, `scope` is the token's scope, which further limits the rights. Otherwise it is null.
Admission admit(const AuthSettings& settings, const Credentials& credentials, Login login, const TablePtr& namespaces,
                std::shared_ptr<const TokenScope> scope = nullptr);

}  // namespace hansa::auth
