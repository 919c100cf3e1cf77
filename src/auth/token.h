// Bearer tokens, as in the token specification of the distribution project. They exist for docker, which sends a
// password only if /v2/ returns 401, and then pulls anonymously only if the registry offers tokens.
//
// A token contains the Authorization field that requested it and an expiry time, encrypted with AES-256-GCM. Changing
// or removing a password therefore invalidates its tokens. Cluster members share the key but need not have identical
// password files. The wall clock affects only the expiry. All functions are thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "io/random.h"
#include "io/time.h"

namespace hansa::auth {

inline constexpr std::size_t token_key_size = 32;                        // In bytes.
inline constexpr io::Duration token_lifetime = std::chrono::minutes(5);  // The lifetime reported to clients.
// Extra validity that allows for requests in transit and clock skew between nodes.
inline constexpr io::Duration token_leeway = std::chrono::minutes(5);

// Returns a base64 token for `login`, which is an accepted Authorization field or empty for anonymous access.
std::string seal_login(std::string_view key, std::string_view login, io::WallTime now, io::Random& random);

// Returns the login in `token`. Fails with unauthenticated if the token has expired or was not sealed with `key`.
Result<std::string> open_login(std::string_view key, std::string_view token, io::WallTime now);

}  // namespace hansa::auth
