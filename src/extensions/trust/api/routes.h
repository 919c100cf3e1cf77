// The routes with which administrators manage trusted keys (docs/reference/api.md):
//
//   POST         /v2/_zot/ext/cosign           zot's upload of a public key.
//   POST         /v2/_zot/ext/notation         zot's upload of certificates.
//   GET, DELETE  /v2/_hansa/admin/trust-keys   Lists or removes both.
#pragma once

#include <string>
#include <vector>

#include "extensions/trust/key_store.h"
#include "extensions/trust/verifier.h"
#include "host/api/route.h"

namespace hansa::api {

// Returns no route unless a tool is enabled. `keys` must outlive the routes.
std::vector<Route> trust_routes(trust::KeyStore& keys, trust::Settings settings);

// Returns the paths that extension discovery lists.
std::vector<std::string> trust_endpoints(trust::Settings settings);

}  // namespace hansa::api
