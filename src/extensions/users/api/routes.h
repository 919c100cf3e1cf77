// The HTTP routes for local users.
#pragma once

#include <vector>

#include "extensions/accounts/api/browser_sessions.h"
#include "extensions/users/management.h"
#include "host/api/route.h"

namespace hansa::users {

// Unless local users are `enabled`, the routes only say how to enable them. The arguments must outlive the routes.
std::vector<api::Route> routes(Management& management, api::BrowserSessions& browsers, bool enabled);

}  // namespace hansa::users
