#include "host/config/auth.h"

#include <algorithm>
#include <cstdint>

namespace hansa::config {
namespace {

constexpr std::int64_t max_fail_delay_seconds = 3600;

std::optional<auth::CertificateAttribute> parse_certificate_attribute(const std::string& name) {
  using enum auth::CertificateAttribute;
  if (name == "commonname" || name == "cn") return common_name;
  if (name == "subject" || name == "dn") return subject;
  if (name == "uri" || name == "url") return uri;
  if (name == "dnsname" || name == "dns") return dns_name;
  if (name == "email" || name == "rfc822name") return email;
  return std::nullopt;
}

std::vector<auth::CertificateAttribute> to_certificate_attributes(const Setting& key) {
  std::vector<auth::CertificateAttribute> out;
  for (const std::string& name : key.texts().empty() ? std::vector{key.fallback()} : key.texts()) {
    if (const auto attribute = parse_certificate_attribute(lower(name))) {
      out.push_back(*attribute);
    } else {
      key.error("\"" + name + "\" is unknown; use CommonName, Subject, URI, DNSName or Email");
    }
  }
  return out;
}

void read_certificate_settings(const Keys& in, auth::CertificateSettings& out) {
  using enum auth::CertificateAttribute;
  constexpr IntegerRange index{0, max_key_integer, "must not be negative; the first name has the index 0"};
  in.bind(out.attributes, "identityAttributes", "CommonName",
          "The first of these that has a value is the user name: CommonName, Subject, URI, DNSName, Email",
          to_certificate_attributes, Type::texts);
  const auto lacks = [&out](auth::CertificateAttribute one) { return std::ranges::count(out.attributes, one) == 0; };
  const std::string remedy = " in http.auth.mtls.identityAttributes; add that, or remove this";
  in.bind(out.uri_index, "uriSanIndex", "0", "Index of the URI in the certificate", index)
      .unused_if(lacks(uri), "without URI" + remedy);
  in.bind(out.dns_index, "dnsSanIndex", "0", "Index of the DNS name in the certificate", index)
      .unused_if(lacks(dns_name), "without DNSName" + remedy);
  in.bind(out.email_index, "emailSanIndex", "0", "Index of the email address in the certificate", index)
      .unused_if(lacks(email), "without Email" + remedy);
  const Setting pattern =
      in.bind(out.uri_pattern, "uriSanPattern", "", "Regular expression whose first group takes the name from a URI");
  if (const auto method = auth::make_certificate_method(out); !method) pattern.error(method.error().message);
  if (pattern.filled() && lacks(uri)) pattern.error("needs URI in http.auth.mtls.identityAttributes");
}

void accept_session_keys(const Keys& in) {
  in.ignore(Type::text, "sessionKeysFile", "a session cookie is a random secret and needs no key");
  in.ignore(Type::free, "sessionHashKey", "a session cookie is a random secret and needs no key");
  in.ignore(Type::free, "sessionEncryptKey", "a session cookie is a random secret and needs no key");
  const Keys driver = in.accept(Type::free, "sessionDriver", "", "No effect, because sessions are in the metadata");
  if (driver.at("name").text() == "redis") {
    driver.warn("has no effect, because Redis may lose data; Hansa keeps sessions in its own metadata");
  }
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

Auth read_auth(const Keys& in, bool client_certificates) {
  Auth out;
  const Keys htpasswd = in.section("htpasswd", "Authentication with a password file", State::reloaded).if_present();
  htpasswd.bind(out.htpasswd, "path", "", "Path of the htpasswd file; it is reloaded when it changes")
      .required("set it to the password file (htpasswd -B)");
  out.files = {out.htpasswd};
  std::int64_t seconds = 0;
  in.bind(seconds, "failDelay", "0", "Delay in seconds before the response to a wrong password or token",
          {0, max_fail_delay_seconds, "must be from {min} to {max} seconds"})
      .reloaded();
  out.fail_delay = std::chrono::seconds(seconds);
  const Keys mtls =
      in.section("mtls", "How a client certificate maps to a user; requires http.tls.cacert", State::reloaded);
  if (mtls.present() && !client_certificates) mtls.error("needs http.tls.cert, http.tls.key and http.tls.cacert");
  read_certificate_settings(mtls, out.mtls);
  in.bind(out.anonymous_fallback, "anonymousFallback", "false",
          "Answer a refused login with an anonymous token if the client only wants to pull; for mirrors (not in zot)")
      .reloaded();
  in.bind(out.push_only_to_namespaces, "pushOnlyToNamespaces", "false",
          "Refuse pushes to repositories outside namespaces, also those of administrators (not in zot)")
      .reloaded();
  accept_session_keys(in);
  return out;
}

}  // namespace hansa::config
