// The routes with which administrators manage trusted keys (docs/reference/api.md):
//
//   POST               /v2/_zot/ext/cosign           zot's upload of a public key, if cosign is enabled.
//   POST               /v2/_zot/ext/notation         zot's upload of certificates, if notation is enabled.
//   GET, POST, DELETE  /v2/_hansa/admin/trust-keys   Lists, adds or removes both.
#pragma once

#include <string>
#include <vector>

#include "extensions/trust/key_store.h"
#include "extensions/trust/verifier.h"
#include "host/api/route.h"

namespace hansa::api {

// It is also served while verification is off, so that keys can be added first.
inline constexpr const char* trust_keys_path = "/v2/_hansa/admin/trust-keys";

// `keys` must outlive the routes.
std::vector<Route> trust_routes(trust::KeyStore& keys, trust::Settings settings);

// Returns the paths that extension discovery lists.
std::vector<std::string> trust_endpoints(trust::Settings settings);

}  // namespace hansa::api
