#include "app/server/login_rules.h"

#include "app/server/cluster_settings.h"
#include "app/server/logins.h"
#include "base/io/asio/posix_disk.h"
#include "base/json.h"
#include "net/cloud/exchange.h"

namespace hansa::server {
namespace {

using Values = Json;

std::string fingerprint_of_values(const Values& values) {
  return values.empty() ? "" : rule_fingerprint(format_json(values));
}

std::string content_of_file(const std::string& path) {
  return path.empty() ? "" : cloud::read_credential_file_now(*io::asio::posix_disk(), path).value_or("unreadable");
}

// The address is omitted, because each member may use the nearest replica of the directory.
Values directory_values(const std::optional<auth::LdapSettings>& ldap) {
  if (!ldap) return {};
  return Values::array({ldap->base_dn, ldap->subtree, ldap->user_attribute, ldap->user_filter, ldap->group_attribute,
                        ldap->group_base_dn, ldap->nested_groups, ldap->skip_verify});
}

Values provider_values(const openid::Settings& settings) {
  Values all;
  for (const openid::ProviderSettings& one : settings.providers) {
    const openid::ClaimMapping& mapping = one.mapping;
    all[one.key] =
        Values::array({one.issuer, one.token_url, one.client_id, one.scopes, one.allow_local_users, mapping.username,
                       mapping.groups, mapping.username_prefix, mapping.groups_prefix, mapping.allow_unverified_email});
  }
  return all;
}

Values token_values(const bearer::Settings& settings) {
  if (!settings.accepts_tokens()) return {};
  Values all = Values::array({settings.service, settings.issuer, settings.audiences, content_of_file(settings.key_file),
                              settings.secret ? settings.secret->name : "",
                              settings.upstream ? settings.upstream->service : ""});
  for (const bearer::WorkloadSettings& one : settings.workloads) {
    const bearer::ClaimMapping& mapping = one.mapping;
    all.push_back(Values::array({one.issuer, one.audiences, one.check_token_issuer, one.ca_text,
                                 content_of_file(one.ca_file), mapping.username, mapping.groups}));
    for (const auto& [name, expression] : mapping.variables) all.push_back(name + "=" + expression);
    for (const auto& validation : mapping.validations) all.push_back(validation.expression);
  }
  return all;
}

Values certificate_values(const config::Http& http) {
  if (!http.client_certificates()) return {};
  const auth::CertificateSettings& names = http.auth.mtls;
  return Values::array({content_of_file(http.tls->client_ca), names.attributes, names.uri_pattern, names.uri_index,
                        names.dns_index, names.email_index});
}

}  // namespace

std::map<std::string, std::string> login_rules_of(const config::Http& http) {
  const config::Auth& auth = http.auth;
  Values users;
  Values lines;  // A session ends on a member that has another line for its user, even with the same password.
  if (!auth.htpasswd.empty()) {
    const auth::Htpasswd file = read_htpasswd(auth.htpasswd).value_or(auth::Htpasswd());
    users = lines = Values::array({"htpasswd"});
    for (const auto& [user, hash] : file.hashes()) {
      users.push_back(user);
      lines.push_back(hash);
    }
  }
  Values methods = config::user_sources_of(auth, http.client_certificates());
  methods.push_back(Values::array({auth.api_keys, auth.bearer.has_token_server(), auth.anonymous_fallback}));
  const auto lifetime = auth.max_key_lifetime.count();
  return {{login_methods_rule, http.has_login() ? fingerprint_of_values(methods) : no_login_methods},
          {local_users_rule, fingerprint_of_values(users)},
          {"http.auth.htpasswd lines", fingerprint_of_values(lines)},
          {directory_rule, fingerprint_of_values(directory_values(auth.ldap))},
          {"http.auth.openid", fingerprint_of_values(provider_values(auth.openid))},
          {"http.auth.bearer", fingerprint_of_values(token_values(auth.bearer))},
          {"http.auth.mtls", fingerprint_of_values(certificate_values(http))},
          {"http.auth.linkedSources", fingerprint_of_values(auth.linked_sources)},
          {"http.auth.apikeyMaxLifetime", lifetime == 0 ? "" : fingerprint_of_values(lifetime)}};
}

}  // namespace hansa::server
