// The HTTP routes for local users (docs/reference/openapi.yaml).
#pragma once

#include <vector>

#include "extensions/accounts/api/browser_sessions.h"
#include "extensions/users/management.h"
#include "host/api/route.h"

namespace hansa::users {

inline constexpr const char* users_path = "/v2/_hansa/admin/users";
inline constexpr const char* user_path = "/v2/_hansa/admin/users/{user}";
inline constexpr const char* imports_path = "/v2/_hansa/admin/user-imports";
inline constexpr const char* own_password_path = "/v2/_hansa/me/password";

// Unless local users are `enabled`, the routes only say how to enable them. The arguments must outlive the routes.
std::vector<api::Route> routes(Management& management, api::BrowserSessions& browsers, bool enabled);

}  // namespace hansa::users
