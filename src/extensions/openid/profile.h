// Turns what a provider says about a person into a user of the registry. Pure functions.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "extensions/openid/refusal.h"
#include "extensions/openid/settings.h"
#include "registry/auth/provider_lookup.h"

namespace hansa::openid {

inline constexpr std::size_t max_username_bytes = 256;

struct Profile {
  std::string name = {};  // The value of the claim for user names. Empty if it is missing or is the email address.
  std::string email = {};
  bool email_verified = false;
  std::vector<std::string> groups = {};
  std::string subject = {};  // See subject_of().
  std::string session = {};  // The claim "sid", or empty.
  auth::RefreshToken refresh = {};
};

struct User {
  std::string name;
  std::vector<std::string> groups;    // Sorted and unique.
  bool has_verified_address = false;  // The name is an email address that the provider has verified.
  std::string subject = {};           // These three are those of the Profile.
  std::string session = {};
  auth::RefreshToken refresh = {};
};

// Returns the identifier of a person that never changes and is never reused (OpenID Connect Core 1.0, section 5.7).
inline std::string subject_of(std::string_view issuer, std::string_view sub) {
  return std::string(issuer).append(" ").append(sub);
}

// Reads the claims of a verified ID token and the UserInfo response, which takes precedence. `userinfo` is JSON, or
// empty if the provider has no such endpoint. Fails with ErrorCode::unauthenticated unless both are about the same
// person (OpenID Connect Core 1.0, section 5.3.2). The result's subject is "sub" alone.
Result<Profile> read_profile(std::string_view id_token_claims, std::string_view userinfo, const ClaimMapping& mapping);

// Chooses the user name: the mapped claim or, without it, the email address, which must be verified.
std::expected<User, Refusal> user_of(const Profile& profile, const ClaimMapping& mapping);

}  // namespace hansa::openid
