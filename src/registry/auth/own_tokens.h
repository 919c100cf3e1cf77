// Issues and checks Hansa's own tokens (registry/auth/token.h). They exist for clients such as docker, which send a
// password only if /v2/ returns 401, and then pull anonymously only if the registry offers tokens.
//
// A token names the htpasswd entry, local user, session, API key or robot that requested it, and is valid only as long
// as that credential is. The token of an LDAP user names the directory entry. It is valid until it expires or is
// revoked, or until another entry logs in under the same name.
//
// A workload can exchange its token for one that lasts longer (Login::exchange). That token carries the workload's
// claims and has no scope, so it stands for the workload's token everywhere. It is also accepted as a password.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "registry/auth/authenticator.h"
#include "registry/auth/htpasswd_verifier.h"
#include "registry/auth/settings.h"
#include "registry/auth/token.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth {

// Returns 16 hexadecimal digits that identify the request's token, or an empty string unless the request carries one of
// Hansa's own tokens.
std::string fingerprint_of_own_token(const Credentials& credentials);

struct TokenLogin {
  Login login;                              // Anonymous if the token was requested without a login.
  std::shared_ptr<const TokenScope> scope;  // Null for a workload.
};

// Thread-safe. The arguments of the constructor must outlive it, and those of a method must outlive its task.
class OwnTokens {
 public:
  // `settings` must have signing keys. `htpasswd` may be null.
  OwnTokens(const AuthSettings& settings, const HtpasswdVerifier* htpasswd, io::Clock& clock)
      : settings_(settings), htpasswd_(htpasswd), clock_(clock) {}

  // See Authenticator::issue_token().
  io::Task<Result<IssuedToken>> issue(const Admission& caller, const std::vector<std::string>& scopes) const;
  // Checks `token`, which is that of `credentials`. An expired token passes only for an upload whose id contains its
  // fingerprint (see upload_token_grace). The id has a MAC, which the registry verifies afterwards.
  // Fails with unauthenticated, or with the error of the keys or the resolver.
  io::Task<Result<TokenLogin>> check(std::string_view token, const Credentials& credentials) const;

 private:
  Result<TokenClaims> claims_for(const Admission& caller) const;
  io::Task<Result<IssuedToken>> exchange(const Login& workload) const;
  io::Task<Result<Login>> resolve_workload(const TokenClaims& claims) const;
  io::Task<Verdict> resolve(const TokenClaims& claims) const;

  const AuthSettings& settings_;
  const HtpasswdVerifier* htpasswd_;
  io::Clock& clock_;
};

}  // namespace hansa::auth
