// An Authenticator determines who sent a request. Passwords are checked on Pool::auth and compared in constant time.
// Thread-safe.
#pragma once

#include <optional>
#include <string>

#include "auth/access.h"
#include "base/result.h"
#include "io/task.h"

namespace hansa::auth {

// The parts of a request that matter for authentication.
struct Credentials {
  std::optional<std::string> authorization = {};  // The Authorization field, if one was sent.
  bool several = false;                           // The request has several Authorization fields and is rejected.
  std::string certificate_name = {};              // The common name of the verified client certificate, if any.
  std::string user_agent = {};
  std::string client = {};  // The caller's network (http::client_network), if known.
  bool ping = false;        // The request is the /v2/ ping. See logs_in_by_ping() in basic_authenticator.h.
  bool metrics = false;     // The request is for the metrics, which have their own anonymous access setting.
};

class Authenticator {
 public:
  virtual ~Authenticator() = default;
  // Returns the caller and the current policy. A request without credentials is anonymous if a policy allows that or no
  // authentication method is configured. Otherwise it fails with unauthenticated. Wrong credentials always fail and are
  // never treated as anonymous.
  virtual io::Task<Result<Access>> authenticate(Credentials credentials) = 0;
  // Returns true if any authentication method is configured.
  virtual bool enabled() const = 0;
  // Returns the WWW-Authenticate value for a 401 response: Basic realm="...".
  virtual std::string challenge() const = 0;
  // Returns true if the 401 for these rejected credentials should point to the token endpoint instead of challenge().
  virtual bool wants_token(const Credentials& refused) const = 0;
  // Issues a short-lived Bearer token (auth/token.h) for `login`, which is either empty or an Authorization field that
  // authenticate() accepted. Fails with unauthenticated if `login` is itself a token.
  virtual Result<std::string> token(std::string_view login) const = 0;
  // Returns true if the caller may read the metrics (zot's accessControl.metrics).
  virtual bool may_read_metrics(const Identity& caller) const = 0;
};

}  // namespace hansa::auth
