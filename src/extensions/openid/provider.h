// An identity provider, as the relying party needs it.
//
// Methods fail with ErrorCode::unauthenticated if the provider refuses or its response fails a check, and with any
// other code if it is unavailable.
//
// Thread safety: may be used from any executor.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/task.h"
#include "base/result.h"
#include "extensions/openid/client.h"
#include "extensions/openid/login_state.h"
#include "extensions/openid/profile.h"

namespace hansa::openid {

// The parameters of a successful authorization response.
struct Grant {
  std::string code;
  std::optional<std::string> issuer = {};  // "iss" (RFC 9207).
};

// What a logout token names. One of the two may be empty.
struct Logout {
  std::string subject;  // See subject_of().
  std::string session;
};

class Provider {
 public:
  virtual ~Provider() = default;
  // Returns the URL at which the person logs in.
  virtual io::Task<Result<std::string>> authorization_url(LoginState login) = 0;
  // Redeems the code and returns what the provider says about the person.
  virtual io::Task<Result<Profile>> identify(LoginState login, Grant grant) = 0;
  // Returns the URL that ends the person's session at the provider and leads to `return_to`, or an empty string if
  // the provider has none (OpenID Connect RP-Initiated Logout 1.0).
  virtual io::Task<Result<std::string>> end_session_url(std::string return_to) = 0;
  // Asks about the person of an earlier login. See auth::AskProvider.
  virtual io::Task<Result<auth::ProviderAnswer>> confirm(std::string refresh_token) = 0;
  // Checks a logout token (OpenID Connect Back-Channel Logout 1.0, section 2.6).
  virtual io::Task<Result<Logout>> read_logout(std::string token) = 0;
};

// Returns a provider that speaks OpenID Connect. It fetches nothing before the first call.
std::unique_ptr<Provider> make_oidc_provider(Ports ports, Client client);

// Returns github.com or a GitHub Enterprise site. The groups are the person's organizations and, as
// "organization/team", teams.
std::unique_ptr<Provider> make_github_provider(Client client);

// Returns the base URL of the REST API of the GitHub site that has this token endpoint.
std::string github_api_url(std::string_view token_url);

}  // namespace hansa::openid
