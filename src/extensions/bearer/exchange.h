// Decides what /zot/auth/token does with a request. Pure functions.
//
// The endpoint serves the distribution project's token protocol: a GET with Basic credentials, or a POST with the form
// of OAuth 2.0. Its most important rule is that a credential which is valid here never reaches another server.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/cloud/url.h"
#include "net/jose/issuer.h"
#include "registry/auth/basic.h"

namespace hansa::bearer {

// Decodes application/x-www-form-urlencoded text. Fails with ErrorCode::invalid.
Result<cloud::Query> parse_form(std::string_view text);

struct ExchangeRequest {
  std::optional<std::string> authorization = {};
  cloud::Query query = {};
  std::optional<cloud::Query> form = {};  // Set for a POST.

  // Returns all values of a parameter, from the query and the form.
  std::vector<std::string> values(std::string_view name) const;
};

// The tokens that one issuer makes for this registry.
struct TokenKind {
  jose::IssuerOptions issuer;
  std::vector<std::string> audiences;  // Empty for any audience.
};

struct ExchangeRules {
  std::vector<TokenKind> workload_tokens;
  std::vector<TokenKind> browser_tokens;  // The ID tokens of the browser login, which are of no use here.
  std::function<bool(const std::string& user)> is_local_user;  // The password file has this user.
  bool has_directory = false;  // With LDAP or stored users, any name may belong to a user of this registry.
  bool has_upstream = false;
  bool exchanges_workload_tokens = false;  // One of Hansa's own tokens may then stand for the token of a workload.
};

struct ExchangePlan {
  enum class Step : std::uint8_t {
    refuse,
    check_workload_token,  // Return the token itself, or the one that it is exchanged for, if it is valid.
    check_password,        // Return one of Hansa's own tokens if the password or API key is valid.
    admit_anonymous,       // Return one of Hansa's own tokens if clients need no login.
    forward,
  };
  Step step = Step::refuse;
  auth::UserPassword credential = {};  // The password is the token, for check_workload_token.
  // If the password is refused, the request goes to the upstream token server, unless this registry has a user of that
  // name. A mistyped password is close to the real one, and must not reach another server.
  bool forward_if_refused = false;
};

// Chooses at most one credential to check, so that a request cannot try many passwords.
ExchangePlan plan_exchange(const ExchangeRequest& request, const ExchangeRules& rules);

}  // namespace hansa::bearer
