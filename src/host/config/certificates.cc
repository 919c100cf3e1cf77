#include "host/config/certificates.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>

#include "registry/auth/certificate_method.h"

namespace hansa::config {
namespace {

std::optional<auth::CertificateAttribute> parse_certificate_attribute(const std::string& name) {
  using enum auth::CertificateAttribute;
  if (name == "commonname" || name == "cn") return common_name;
  if (name == "subject" || name == "dn") return subject;
  if (name == "uri" || name == "url") return uri;
  if (name == "dnsname" || name == "dns") return dns_name;
  if (name == "email" || name == "rfc822name") return email;
  return std::nullopt;
}

std::size_t read_name_index(const Reader& in, std::string_view key, Problems& problems) {
  const std::int64_t index = in.integer(key);
  if (index < 0) problems.error(key, "must not be negative; the first name has the index 0");
  return static_cast<std::size_t>(std::max<std::int64_t>(index, 0));
}

}  // namespace

auth::CertificateSettings read_certificate_settings(const Reader& in, bool verified, Problems& problems) {
  auth::CertificateSettings out;
  if (!in.has("http.auth.mtls")) return out;
  if (!verified) problems.error("http.auth.mtls", "needs http.tls.cert, http.tls.key and http.tls.cacert");
  const auto names = in.texts("http.auth.mtls.identityAttributes");
  if (!names.empty()) out.attributes.clear();
  for (const auto& name : names) {
    if (const auto attribute = parse_certificate_attribute(lower(name))) {
      out.attributes.push_back(*attribute);
    } else {
      problems.error("http.auth.mtls.identityAttributes",
                     "\"" + name + "\" is unknown; use CommonName, Subject, URI, DNSName or Email");
    }
  }
  out.uri_index = read_name_index(in, "http.auth.mtls.uriSanIndex", problems);
  out.dns_index = read_name_index(in, "http.auth.mtls.dnsSanIndex", problems);
  out.email_index = read_name_index(in, "http.auth.mtls.emailSanIndex", problems);
  out.uri_pattern = in.text("http.auth.mtls.uriSanPattern");
  if (const auto method = auth::make_certificate_method(out); !method) {
    problems.error("http.auth.mtls.uriSanPattern", method.error().message);
  }
  if (!out.uri_pattern.empty() && std::ranges::count(out.attributes, auth::CertificateAttribute::uri) == 0) {
    problems.error("http.auth.mtls.uriSanPattern", "needs URI in http.auth.mtls.identityAttributes");
  }
  return out;
}

}  // namespace hansa::config
