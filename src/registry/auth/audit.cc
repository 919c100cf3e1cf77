#include "registry/auth/audit.h"

#include <cstddef>

namespace hansa::auth {

std::string_view to_string(Method method) {
  switch (method) {
    case Method::anonymous: return "anonymous";
    case Method::htpasswd: return "htpasswd";
    case Method::local: return "local";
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

  const auto shown = [](std::string_view text) {
    return std::string(text.substr(0, max_value)) + (text.size() > max_value ? "..." : "");
  };
  const std::string_view method = event.client == admin_socket_address ? "command_line" : to_string(event.method);
  log_->info("identity audit", {{"action", event.action},
                                {"subject", shown(event.user)},
                                {"method", method},
                                {"clientIP", event.client},
                                {"object", shown(event.object)},
                                {"detail", shown(event.detail)}});
}

}  // namespace hansa::auth
