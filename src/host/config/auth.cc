#include "host/config/auth.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "host/config/config.h"
#include "host/config/section.h"

namespace hansa::config {
namespace {

// Reads http.auth.mtls.

std::optional<auth::CertificateAttribute> parse_certificate_attribute(const std::string& name) {
  using enum auth::CertificateAttribute;
  if (name == "commonname" || name == "cn") return common_name;
  if (name == "subject" || name == "dn") return subject;
  if (name == "uri" || name == "url") return uri;
  if (name == "dnsname" || name == "dns") return dns_name;
  if (name == "email" || name == "rfc822name") return email;
  return std::nullopt;
}

std::size_t read_name_index(const Section& in, std::string_view key) {
  const std::int64_t index = in.integer(key);
  if (index < 0) in.error(key, "must not be negative; the first name has the index 0");
  return static_cast<std::size_t>(std::max<std::int64_t>(index, 0));
}

// `verified` tells whether the listener verifies client certificates.
auth::CertificateSettings read_certificate_settings(const Section& in, bool verified) {
  auth::CertificateSettings out;
  if (!in.has("http.auth.mtls")) return out;
  if (!verified) in.error("http.auth.mtls", "needs http.tls.cert, http.tls.key and http.tls.cacert");
  const auto names = in.texts("http.auth.mtls.identityAttributes");
  if (!names.empty()) out.attributes.clear();
  for (const auto& name : names) {
    if (const auto attribute = parse_certificate_attribute(lower(name))) {
      out.attributes.push_back(*attribute);
    } else {
      in.error("http.auth.mtls.identityAttributes",
               "\"" + name + "\" is unknown; use CommonName, Subject, URI, DNSName or Email");
    }
  }
  out.uri_index = read_name_index(in, "http.auth.mtls.uriSanIndex");
  out.dns_index = read_name_index(in, "http.auth.mtls.dnsSanIndex");
  out.email_index = read_name_index(in, "http.auth.mtls.emailSanIndex");
  out.uri_pattern = in.text("http.auth.mtls.uriSanPattern");
  if (const auto method = auth::make_certificate_method(out); !method) {
    in.error("http.auth.mtls.uriSanPattern", method.error().message);
  }
  if (!out.uri_pattern.empty() && std::ranges::count(out.attributes, auth::CertificateAttribute::uri) == 0) {
    in.error("http.auth.mtls.uriSanPattern", "needs URI in http.auth.mtls.identityAttributes");
  }
  return out;
}

io::Duration read_fail_delay(const Section& in) {
  constexpr std::int64_t longest = 3600;
  const std::int64_t seconds = in.integer("http.auth.failDelay");
  if (seconds >= 0 && seconds <= longest) return std::chrono::seconds(seconds);
  in.error("http.auth.failDelay", "must be from 0 to 3600 seconds");
  return {};
}

std::string read_htpasswd_path(const Section& in) {
  std::string path = in.text("http.auth.htpasswd.path");
  if (in.has("http.auth.htpasswd") && path.empty()) {
    in.error("http.auth.htpasswd.path", "is missing; set it to the password file (htpasswd -B)");
  }
  return path;
}

}  // namespace

std::vector<std::string> user_sources_of(const Auth& auth, bool client_certificates) {
  std::vector<std::string> sources;
  if (!auth.htpasswd.empty()) sources.emplace_back("htpasswd");
  if (auth.local_users) sources.emplace_back("local");
  if (auth.directory) sources.emplace_back("ldap");
  if (client_certificates) sources.emplace_back("certificate");
  if (auth.workloads) sources.emplace_back("workload");
  for (const IdentityProvider& provider : auth.providers) sources.push_back("openid:" + provider.key);
  return sources;
}

bool Auth::has_passwords() const {
  return !htpasswd.empty() || local_users || directory || api_keys;
}

bool Auth::has_methods() const {
  return has_passwords() || workloads || token_server;
}

void Auth::adopt_reloadable(const Auth& fresh) {
  Auth next = fresh;
  next.local_users = local_users;
  next.api_keys = api_keys;
  next.browser_login = browser_login;
  if (!browser_login) next.providers.clear();
  *this = std::move(next);
}

Auth read_auth(const Section& in, const Http& http) {
  Auth out;
  out.htpasswd = read_htpasswd_path(in);
  out.files = {out.htpasswd};
  out.fail_delay = read_fail_delay(in);
  out.mtls = read_certificate_settings(in, http.client_certificates());
  out.anonymous_fallback = in.flag("http.auth.anonymousFallback");
  return out;
}

}  // namespace hansa::config
