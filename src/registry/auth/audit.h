// Records logins and changes to sessions and keys in the audit log (log.audit).
#pragma once

#include <string>
#include <string_view>

#include "base/log.h"
#include "registry/auth/access.h"

namespace hansa::auth {

// The value of AuditEvent::client for a request on the admin socket, which has no IP address.
inline constexpr const char* admin_socket_address = "admin socket";

// Returns the name of a method in logs and in the API, such as "htpasswd" or "api_key".
std::string_view to_string(Method method);

// One line of the audit log. No field may contain a secret.
struct AuditEvent {
  std::string_view action;  // A constant in snake case, such as "login", "login_failed" or "api_key_created".
  std::string user = {};    // Who acted, or who the caller claimed to be.
  Method method = Method::anonymous;
  std::string client = {};  // The caller's IP address, if there is one.
  std::string object = {};  // The public id of the session or key concerned, if any.
  std::string detail = {};  // For example the identity provider, the owner of a key, or the reason for a refusal.
};

// Thread-safe. Copies write to the same log.
class Audit {
 public:
  // `log` must outlive this object and its copies. If it is null, events are discarded.
  explicit Audit(Logger* log = nullptr) : log_(log) {}
  // Writes one "identity audit" line. Long values are truncated.
  void record(const AuditEvent& event) const;
  Logger* log() const { return log_; }  // For lines of other kinds. May be null.

 private:
  Logger* log_;
};

}  // namespace hansa::auth
