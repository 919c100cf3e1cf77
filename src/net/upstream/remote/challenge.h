// The challenges with which a registry asks for authentication (RFC 9110, section 11.6.1, and RFC 6750, section 3).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/io/http_client.h"

namespace hansa::upstream::remote {

struct Challenge {
  enum class Scheme : std::uint8_t { basic, bearer };
  Scheme scheme = Scheme::basic;
  std::string realm = {};  // For Scheme::bearer, the URL of the token service.
  std::string service = {};
  std::string scope = {};  // Several scopes are separated by spaces.
  bool operator==(const Challenge&) const = default;
};

// Returns the first Bearer challenge that has a realm, or else a Basic challenge, or nullopt if there is neither.
std::optional<Challenge> parse_challenge(const io::HttpHeaders& headers);

}  // namespace hansa::upstream::remote
