// How a client certificate maps to a user name (http.auth.mtls).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace hansa::auth {

enum class CertificateAttribute : std::uint8_t { common_name, subject, uri, dns_name, email };

struct CertificateSettings {
  // The first attribute that has a value gives the name.
  std::vector<CertificateAttribute> attributes = {CertificateAttribute::common_name};
  // If set, an RE2 expression that is searched in the URI. Its first group is the name.
  std::string uri_pattern = {};
  // Which of the certificate's alternative names of each type is used, from 0.
  std::size_t uri_index = 0;
  std::size_t dns_index = 0;
  std::size_t email_index = 0;

  bool operator==(const CertificateSettings&) const = default;
};

}  // namespace hansa::auth
