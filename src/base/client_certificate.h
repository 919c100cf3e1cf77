// The names in a client's X.509 certificate (RFC 5280), after its chain has been verified. All text is UTF-8.
#pragma once

#include <string>
#include <vector>

namespace hansa {

struct ClientCertificate {
  std::string common_name = {};  // The last CN of the subject, or empty.
  std::string subject = {};      // The distinguished name as in RFC 2253, such as "CN=alice,O=Example".
  // The subject alternative names, each in the order of the certificate.
  std::vector<std::string> uris = {};
  std::vector<std::string> dns_names = {};
  std::vector<std::string> emails = {};
};

}  // namespace hansa
