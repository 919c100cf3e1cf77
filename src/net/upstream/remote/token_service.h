// Requests to the token service that a registry names in its challenge (the distribution project's "Token
// Authentication Specification" and "OAuth2 Token Authentication").
#pragma once

#include <string>

#include "net/cloud/credential_cache.h"
#include "net/upstream/credentials/provider.h"
#include "net/upstream/remote/challenge.h"
#include "net/upstream/remote/transport.h"

namespace hansa::upstream::remote {

struct TokenQuery {
  Url realm;
  Challenge challenge;
  credentials::Login login;
  bool trusted = true;  // False if the challenge came from the target of a redirect.
};

// Returns the value of an Authorization header.
std::string basic_authorization(const credentials::Login& login);

// Returns a bearer token. Fails with ErrorCode::unauthenticated if the service refuses, and otherwise with a transient
// error or ErrorCode::cancelled. `transport` and `query` must outlive the task.
io::Task<Result<cloud::Expiring<std::string>>> fetch_token(const Transport& transport, const TokenQuery& query,
                                                           io::WallTime now);

}  // namespace hansa::upstream::remote
