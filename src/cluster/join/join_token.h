// Join URLs have the form hansa://HOST:PEERPORT/#<token>. A member prints one, and the operator passes it to `hansa
// serve --join`. The token is:
//
//   <generation>.<expiry in Unix seconds>.<SHA-256 of the CA>.<MAC>
//
// The fingerprint lets the new node authenticate the member. The MAC, keyed with the cluster secret, prevents forgery.
// Incrementing the cluster's token generation revokes all earlier tokens. Expiry depends on the wall clock, an
// exception to the rule that correctness does not depend on it (P10).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/io/clock.h"
#include "base/result.h"

namespace hansa::cluster {

inline constexpr io::Duration join_token_lifetime = std::chrono::hours(24);
inline constexpr std::size_t max_join_url = 1024;  // In bytes.

struct JoinUrl {
  std::string address;      // The "host:port" of a member's peer listener.
  std::string fingerprint;  // The CA's SHA-256 as 64 hexadecimal digits.
  std::string token;
  io::WallTime expiry;  // As stated in the token, unverified.
};

// Creates a token from the cluster secret and the CA fingerprint. REQUIRES: neither is empty.
std::string make_join_token(std::string_view secret, std::string_view fingerprint, std::uint64_t generation,
                            io::WallTime expiry);
std::string join_url(std::string_view address, std::string_view token);

// Parses a join URL without verifying its token. Fails with invalid(config) if it is malformed.
Result<JoinUrl> parse_join_url(std::string_view url);

// Verifies a token. Fails with denied if it is malformed, revoked, expired, forged or from another cluster. The message
// gives the reason, but cannot distinguish the last two.
Result<void> check_join_token(std::string_view token, std::string_view secret, std::string_view fingerprint,
                              std::uint64_t generation, io::WallTime now);

}  // namespace hansa::cluster
