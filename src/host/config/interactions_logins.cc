// The warnings about http.auth and http.accessControl.
#include <algorithm>
#include <string>
#include <string_view>

#include "host/config/interactions.h"

namespace hansa::config {
namespace {

void warn_about_directory(const auth::LdapSettings& ldap, const Section& section) {
  using Transport = auth::LdapSettings::Transport;
  if (ldap.transport == Transport::plain) {
    section.warn_unused({"caCert", "skipVerify"}, "with insecure and without startTLS; set startTLS, or remove this");
  } else if (ldap.skip_verify) {
    section.warn_unused({"caCert"}, "while skipVerify is true; remove skipVerify");
  }
  if (ldap.transport == Transport::ldaps && ldap.port == 389) {
    section.warn("port", "is that of plain LDAP, but LDAPS is used; use 636, or set insecure and startTLS");
  } else if (ldap.transport != Transport::ldaps && ldap.port == 636) {
    section.warn("port", "is that of LDAPS, but insecure is true; use 389, or remove insecure");
  }
}

void warn_about_certificate_names(const auth::CertificateSettings& settings, const Section& section) {
  const auto check = [&](std::string_view key, auth::CertificateAttribute attribute, const std::string& name) {
    if (std::ranges::count(settings.attributes, attribute) != 0) return;
    section.warn_unused({key}, "without " + name + " in http.auth.mtls.identityAttributes; add that, or remove this");
  };
  check("uriSanIndex", auth::CertificateAttribute::uri, "URI");
  check("dnsSanIndex", auth::CertificateAttribute::dns_name, "DNSName");
  check("emailSanIndex", auth::CertificateAttribute::email, "Email");
}

void warn_about_issuers(const Auth& logins, const Section& section) {
  for (const openid::ProviderSettings& settings : logins.openid.providers) {
    const Section provider = section.object("openid").object("providers").object(settings.key);
    if (logins.htpasswd.empty()) provider.warn_unused({"allowLocalUsers"}, "without http.auth.htpasswd; remove it");
    if (!settings.key_file.empty() && settings.credentials_file.empty()) {
      provider.warn_unused({"clientsecret"}, "beside keypath; remove one of them");
    }
  }
  for (const Section& workload : section.object("bearer").objects("oidc")) {
    if (!workload.text("issuer").starts_with("http://")) continue;
    workload.warn_unused({"certificateAuthority", "certificateAuthorityFile"},
                         "on an issuer that starts with http://; use https://");
  }
}

void warn_about_grant(const Section& grant, Problems& problems) {
  if (grant.find("users") != nullptr || grant.find("groups") != nullptr) return;
  problems.warn(grant.path(), "has no effect without users or groups; name some, or remove it");
}

bool is_exempt_group(const policy::Settings& settings, const std::string& group) {
  return std::ranges::any_of(settings.rules, [&group](const policy::Rule& rule) {
    return std::ranges::find(rule.exempt_groups, group, lower) != rule.exempt_groups.end();
  });
}

void warn_about_access(const ValidFile& file) {
  const Http& http = file.config.http;
  if (!http.policy) return;
  const Section access = file.section("http").object("accessControl");
  if (access.find("adminPolicy") != nullptr) warn_about_grant(access.object("adminPolicy"), file.problems);
  if (const Value* patterns = access.find("repositories")) {
    for (const Value::Field& pattern : patterns->fields) {
      for (const Section& grant : access.object("repositories").object(pattern.name).objects("policies")) {
        warn_about_grant(grant, file.problems);
      }
    }
  }
  if (const Value* groups = access.find("groups")) {
    for (const Value::Field& group : groups->fields) {
      if (http.policy->uses_group(group.name) || is_exempt_group(file.config.policy, group.name)) continue;
      access.object("groups").warn(group.name, "has no effect, because no policy names it in groups; remove it");
    }
  }
  const bool admits_anonymous = http.policy->admits_anonymous();
  if (!admits_anonymous) {
    access.warn_unused({"disableAnonymousCatalog"}, "without an anonymousPolicy for a repository; remove it");
  }
  const Auth& logins = http.auth;
  if (!logins.bearer.has_token_server()) return;
  if (admits_anonymous || !user_sources_of(logins, http.client_certificates()).empty()) {
    access.warn_unused(
        {"repositories"},
        "on the tokens of http.auth.bearer's token server, which carry their own rights; restrict them there");
  } else {
    access.warn_unused({"repositories", "adminPolicy"},
                       "while http.auth.bearer has the only login, because the token server grants the rights; "
                       "remove it, or add another login");
  }
}

}  // namespace

void warn_about_logins(const ValidFile& file) {
  const Http& http = file.config.http;
  const Section section = file.section("http").object("auth");
  if (!http.has_login()) {
    const std::string reason = "without a way to log in; configure one in http.auth, or remove this";
    file.section("http").warn_unused({"realm"}, reason);
    section.warn_unused({"failDelay", "secureSession"}, reason);
  } else if (http.auth.secure_session && http.external_url.starts_with("http://")) {
    section.warn("secureSession",
                 "keeps browsers from sending cookies to http.externalUrl, which starts with http://; use https://");
  }
  if (http.auth.api_keys && file.in.has("http.auth.apikey") && !file.in.flag("http.auth.apikey")) {
    section.warn("apikey", "is false, but the providers of http.auth.openid always enable API keys; remove it");
  }
  if (!http.auth.api_keys) section.warn_unused({"apikeyMaxLifetime"}, "without API keys; set apikey, or remove this");
  if (!http.auth.ldap && http.auth.openid.providers.empty()) {
    section.warn_unused({"recheckInterval"}, "without ldap or openid; remove it");
  }
  if (!http.policy || !http.policy->admits_anonymous() || http.external_url.empty()) {
    section.warn_unused({"anonymousFallback"},
                        "without an anonymousPolicy and http.externalUrl; add them, or remove this");
  }
  if (http.auth.ldap) warn_about_directory(*http.auth.ldap, section.object("ldap"));
  warn_about_certificate_names(http.auth.mtls, section.object("mtls"));
  warn_about_issuers(http.auth, section);
  warn_about_access(file);
}

}  // namespace hansa::config
