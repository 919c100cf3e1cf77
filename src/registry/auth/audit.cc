#include "registry/auth/audit.h"

#include <cstddef>

namespace hansa::auth {

std::string_view to_string(Method method) {
  switch (method) {
    case Method::anonymous: return "anonymous";
    case Method::htpasswd: return "htpasswd";
    case Method::ldap: return "ldap";
    case Method::api_key: return "api_key";
    case Method::session: return "session";
    case Method::bearer: return "bearer";
    case Method::workload: return "workload";
    case Method::certificate: return "certificate";
    case Method::robot: return "robot";
  }
  return "unknown";
}

void Audit::record(const AuditEvent& event) const {
  constexpr std::size_t max_value = 512;  // In bytes.
  if (log_ == nullptr) return;

  const std::string_view method = event.client == admin_socket_address ? "command_line" : to_string(event.method);
  log_->info("identity audit", {{"action", event.action},
                                {"subject", event.user.substr(0, max_value)},
                                {"method", method},
                                {"clientIP", event.client},
                                {"object", event.object.substr(0, max_value)},
                                {"detail", event.detail.substr(0, max_value)}});
}

}  // namespace hansa::auth
