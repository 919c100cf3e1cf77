// zot's extension endpoints (docs/reference/search.md):
//
//   GET, POST /v2/_zot/ext/search      The GraphQL API of schema.graphql.
//   GET       /v2/_zot/ext/mgmt        The version and the login methods, for clients that have not logged in.
//   PUT       /v2/_zot/ext/userprefs   Stars and bookmarks.
//   GET       /v2/_oci/ext/discover    Which of these are enabled.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "extensions/accounts/preferences.h"
#include "extensions/search/api/server_info.h"
#include "extensions/search/search.h"
#include "extensions/trust/verifier.h"
#include "host/api/route.h"

namespace hansa::api::search {

// The objects must outlive the routes.
struct Ports {
  hansa::search::Search* search = nullptr;        // If null, only discovery is served.
  accounts::Preferences* preferences = nullptr;   // If null, stars and bookmarks cannot be changed.
  trust::Verifier* verifier = nullptr;            // If null, no signature is trusted.
  std::vector<std::string> other_endpoints = {};  // Those of other modules, for discovery.
  std::function<ServerInfo()> server_info;        // Called from any event loop.
};

std::vector<Route> routes(Ports ports);

}  // namespace hansa::api::search
