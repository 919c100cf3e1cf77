// Why a login failed.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hansa::openid {

enum class Failure : std::uint8_t {
  unknown_provider,
  expired,   // The browser has no valid cookie for this login.
  denied,    // The person or the provider ended the login.
  rejected,  // The provider's response failed a check.
  unverified_email,
  no_username,
  name_taken,  // The name is that of a local user, of another source or of another person.
  provider_unavailable,
  unavailable,  // The registry's metadata is unavailable.
};

// Returns the name of the enumerator. The login page and the metrics depend on these names.
std::string_view to_string(Failure failure);

// Returns a sentence for the person, which reveals no detail of a failed check.
std::string_view explain(Failure failure);

struct Refusal {
  Failure failure = Failure::rejected;
  std::string detail = {};  // For the operator. It contains no secret.
  std::string user = {};    // The name that was refused, if one is known.
};

}  // namespace hansa::openid
