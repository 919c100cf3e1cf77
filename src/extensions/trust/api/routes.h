// The routes with which administrators manage trusted keys (operations.h). Those of zot exist only if their tool is
// enabled. The others are also served while verification is off, so that keys can be added first.
#pragma once

#include <string>
#include <vector>

#include "extensions/trust/key_store.h"
#include "extensions/trust/verifier.h"
#include "host/api/route.h"

namespace hansa::api {

// `keys` must outlive the routes.
std::vector<Route> trust_routes(trust::KeyStore& keys, trust::Settings settings);

// Returns the paths that extension discovery lists.
std::vector<std::string> trust_endpoints(trust::Settings settings);

}  // namespace hansa::api
