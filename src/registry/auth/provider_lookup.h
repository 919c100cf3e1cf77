// Asks an identity provider about a person who is not present, with the refresh token of a login (OpenID Connect Core
// 1.0, section 12).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "base/result.h"

namespace hansa::auth {

struct RefreshToken {
  std::string token = {};           // Empty if the provider has issued none.
  std::chrono::seconds lifetime{};  // 0 if the provider states none.
  bool offline = false;             // It outlasts the person's session at the provider (section 11).
};

struct ProviderAnswer {
  enum class Outcome : std::uint8_t {
    confirmed,
    refused,  // The token is no longer valid, which a logout or an expiry may also cause.
    gone,     // The provider says that the account is disabled or does not exist.
  };
  struct Person {
    std::string user;  // Empty if the claims no longer yield a name.
    std::string subject;
    std::vector<std::string> groups;
  };
  Outcome outcome = Outcome::refused;
  std::string reason = {};            // For the log.
  RefreshToken refresh = {};          // If confirmed, the token for the next question.
  std::optional<Person> person = {};  // If confirmed, and the provider has sent a valid ID token.
};

// Thread-safe, and bounds its own waits. Fails if the provider gives no answer about the token.
using AskProvider = std::function<io::Task<Result<ProviderAnswer>>(std::string provider, std::string refresh_token)>;

}  // namespace hansa::auth
