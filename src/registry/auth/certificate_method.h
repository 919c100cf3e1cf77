// Authenticates a caller by its client certificate, which the TLS handshake has verified.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "registry/auth/method.h"

namespace hansa::auth {

// How a client certificate maps to a user name (http.auth.mtls).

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

// A certificate without any of the configured attributes counts as no certificate. Fails with invalid(config) if the
// URI pattern is malformed or has no group.
Result<std::shared_ptr<AuthMethod>> make_certificate_method(CertificateSettings settings);

}  // namespace hansa::auth
