// /zot/auth/token, where a client that follows a Bearer challenge exchanges its credentials for a token.
// extensions/bearer/exchange.h has the rules.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "extensions/bearer/exchange.h"
#include "extensions/bearer/upstream_endpoint.h"
#include "host/api/route.h"
#include "registry/auth/method.h"
#include "registry/auth/stored_users.h"

namespace hansa::api {

struct TokenEndpoint {
  std::string realm;  // Of the Basic challenge in a refusal.
  bearer::ExchangeRules rules;
  std::shared_ptr<bearer::UpstreamEndpoint> upstream;  // Null unless rules.has_upstream.
  // One of these is set if rules.has_directory.
  std::shared_ptr<auth::GroupLookup> directory;
  std::shared_ptr<auth::StoredUsers> stored_users;
};

// Returns the routes for GET and POST. `current` is called for each request, on any event loop. It returns null while
// the endpoint is not configured, and the routes then answer 404.
std::vector<Route> token_endpoint_routes(std::function<std::shared_ptr<const TokenEndpoint>()> current);

}  // namespace hansa::api
