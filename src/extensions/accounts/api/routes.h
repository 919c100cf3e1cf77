// The routes for logging out, for a user's own sessions and API keys, and for their administration
// (docs/reference/api.md).
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "extensions/accounts/api/browser_sessions.h"
#include "extensions/accounts/api/source_checks.h"
#include "extensions/accounts/management.h"
#include "host/api/route.h"

namespace hansa::api {

// Returns the URL at which the browser ends its session with this identity provider, or an empty string.
// `external_url` is that of auth::Credentials.
using EndSessionUrl = std::function<io::Task<std::string>(std::string provider, std::string external_url)>;

// The referenced objects must outlive the routes.
struct AccountRoutes {
  accounts::Management& management;
  BrowserSessions& browsers;
  const EndSessionUrl& end_session_url;                   // May be null.
  std::function<std::shared_ptr<SourceChecks>()> checks;  // Returns those of the current configuration.
  bool api_keys = false;                                  // Whether users may manage keys (http.auth.apikey).
};

std::vector<Route> account_routes(AccountRoutes ports);

}  // namespace hansa::api
