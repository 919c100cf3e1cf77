#include "host/config/allowed_hosts.h"

#include "net/cloud/guarded_client.h"

namespace hansa::config {

std::vector<std::string> read_allowed_hosts(const Section& section) {
  std::vector<std::string> hosts;
  for (const std::string& entry : section.texts("allowedHosts")) {
    const auto url = cloud::parse_url("https://" + entry);
    const bool has_port = entry.contains(':') && !entry.ends_with(']');
    if (url && has_port && entry.find_first_of("/?#*") == std::string::npos) {
      hosts.push_back(url->server().address());
    } else {
      section.error("allowedHosts", "must list a host and a port, such as \"s3.internal:9000\", not \"" + entry + "\"");
    }
  }
  return hosts;
}

}  // namespace hansa::config
