// An Authenticator determines who sent a request and what that caller may do. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "base/io/task.h"
#include "base/result.h"
#include "registry/auth/access.h"
#include "registry/auth/credentials.h"
#include "registry/auth/method.h"

namespace hansa::auth {

// What a caller may do apart from repositories.
struct Privileges {
  bool account = false;  // Has sessions, keys and preferences. False for a scoped key, or a token with scopes.
  bool metrics = false;  // May read the metrics (accessControl.metrics).
  // May see the metrics that contain private names. True for an administrator, and for a caller to whom accessControl
  // grants the metrics.
  bool trusted_with_names = false;
  bool status = false;  // May see the status of the cluster.
  bool admin = false;   // Is named by adminPolicy, or is a local administrator. Never true for an anonymous caller.
  bool local = false;   // Is the local operator (registry/auth/local_operator.h), who also has all of the above.
};

// An admitted request.
struct Admission {
  Access access;
  Login login = {};  // As its method returned it, without the configured groups.
  Privileges privileges = {};
  bool own_token = false;  // The request carries one of Hansa's own tokens, and that token has a scope.
  // The request carries a token that may not cover its target, so a denial asks the client to fetch another.
  bool needs_wider_token = false;
  std::vector<std::string> set_cookies = {};  // Values of Set-Cookie fields for the response.
};

// Why a request gets a 401.
enum class Refusal : std::uint8_t {
  credentials,  // authenticate() failed.
  permission,   // The caller is anonymous and lacks a permission.
  scope,        // See Admission::needs_wider_token.
};

struct IssuedToken {
  std::string token;  // Needs no escaping in JSON or in a header.
  std::chrono::seconds expires_in{};
};

class Authenticator {
 public:
  virtual ~Authenticator() = default;
  // Returns the caller and the policy for this request. A request without credentials is anonymous if a policy allows
  // that or no method is configured. Otherwise it fails with unauthenticated. A wrong password or token always fails
  // and is never treated as anonymous. Fails with too_many or unavailable if the credentials cannot be checked now.
  // `credentials` must outlive the task.
  virtual io::Task<Result<Admission>> authenticate(const Credentials& credentials) = 0;
  // Returns true if any authentication method is configured.
  virtual bool enabled() const = 0;
  // Returns the WWW-Authenticate value for a 401 response.
  virtual std::string challenge(const Credentials& credentials, Refusal refusal) const = 0;
  // Issues one of Hansa's own tokens (registry/auth/token.h). `scopes` are the values of the request's "scope"
  // parameters. Fails with unauthenticated if the caller was itself admitted by a token and has no Login::exchange, and
  // with invalid if the token would be too long. `caller` must outlive the task.
  virtual io::Task<Result<IssuedToken>> issue_token(const Admission& caller, std::vector<std::string> scopes) = 0;
};

}  // namespace hansa::auth
