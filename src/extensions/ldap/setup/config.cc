#include "extensions/ldap/setup/config.h"

#include <algorithm>
#include <cctype>

#include "host/config/secret_file.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key ldap_keys[] = {
    {"http.auth.ldap", object, reloaded, "", "Authentication with LDAP"},
    {"http.auth.ldap.address", text, built, "", "Name or IP address of the LDAP server"},
    {"http.auth.ldap.port", integer, built, "0", "Port; 0 means 636 for LDAPS and 389 otherwise"},
    {"http.auth.ldap.insecure", boolean, built, "false", "Connect without TLS, or with startTLS"},
    {"http.auth.ldap.startTLS", boolean, built, "false", "With insecure, switch to TLS before any password is sent"},
    {"http.auth.ldap.skipVerify", boolean, built, "false", "Trust any certificate of the server"},
    {"http.auth.ldap.subtreeSearch", boolean, built, "false", "Search all levels below baseDN, not only the first"},
    {"http.auth.ldap.baseDN", text, built, "", "Entry below which users are searched"},
    {"http.auth.ldap.userAttribute", text, built, "", "Attribute with the user's name, such as uid"},
    {"http.auth.ldap.userGroupAttribute", text, built, "", "Attribute with the user's groups, such as memberOf"},
    {"http.auth.ldap.groupBaseDN", text, built, "",
     "Entry below which groups are searched by member, uniqueMember and memberUid (not in zot)"},
    {"http.auth.ldap.nestedGroups", boolean, built, "false",
     "Also count the groups below groupBaseDN that contain the user's groups (not in zot)"},
    {"http.auth.ldap.userFilter", text, built, "", "LDAP filter that a user's entry must also match"},
    {"http.auth.ldap.caCert", text, built, "", "File with the authorities to trust instead of the system's"},
    {"http.auth.ldap.credentialsFile", text, built, "", "File with bindDN and bindPassword for the search"},
};
// clang-format on
}  // namespace rows

namespace {

bool has_only_alphanumerics_and(std::string_view text, std::string_view others) {
  return std::ranges::all_of(
      text, [others](char c) { return std::isalnum(static_cast<unsigned char>(c)) || others.contains(c); });
}

std::string read_ldap_host(const Section& in) {
  std::string host = in.text("http.auth.ldap.address");
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host.empty() || !has_only_alphanumerics_and(host, ".-_:") || std::ranges::count(host, ':') == 1) {
    in.error("http.auth.ldap.address", "must be the server's name or IP address, without a scheme or port");
  }
  return host;
}

// The user attribute becomes a part of the search filter.
std::string read_ldap_attribute(const Section& in, const std::string& path) {
  std::string name = in.text(path);
  if (!has_only_alphanumerics_and(name, ".-;")) in.error(path, "must be the name of one attribute");
  return name;
}

auth::LdapSettings::Transport read_ldap_transport(const Section& in) {
  using Transport = auth::LdapSettings::Transport;
  const bool start_tls = in.flag("http.auth.ldap.startTLS");
  if (!in.flag("http.auth.ldap.insecure")) {
    if (start_tls) {
      in.warn("http.auth.ldap.startTLS", "has no effect without \"insecure\": true, as in zot; LDAPS is used");
    }
    return Transport::ldaps;
  }
  if (start_tls) return Transport::start_tls;
  in.warn("http.auth.ldap.insecure", "sends passwords to the LDAP server unencrypted; add \"startTLS\": true");
  return Transport::plain;
}

std::optional<auth::LdapSettings> read_ldap(const Section& in) {
  using Transport = auth::LdapSettings::Transport;
  if (!in.has("http.auth.ldap")) return std::nullopt;
  auth::LdapSettings out{.host = read_ldap_host(in),
                         .transport = read_ldap_transport(in),
                         .skip_verify = in.flag("http.auth.ldap.skipVerify"),
                         .ca_file = in.text("http.auth.ldap.caCert"),
                         .credentials_file = in.text("http.auth.ldap.credentialsFile"),
                         .base_dn = in.text("http.auth.ldap.baseDN"),
                         .subtree = in.flag("http.auth.ldap.subtreeSearch"),
                         .user_attribute = read_ldap_attribute(in, "http.auth.ldap.userAttribute"),
                         .user_filter = in.text("http.auth.ldap.userFilter"),
                         .group_attribute = read_ldap_attribute(in, "http.auth.ldap.userGroupAttribute"),
                         .group_base_dn = in.text("http.auth.ldap.groupBaseDN"),
                         .nested_groups = in.flag("http.auth.ldap.nestedGroups")};
  if (out.nested_groups && out.group_base_dn.empty()) {
    in.error("http.auth.ldap.nestedGroups", "needs groupBaseDN, the entry above the groups");
  }
  const std::int64_t port = in.integer("http.auth.ldap.port");
  if (port < 0 || port > 65535) in.error("http.auth.ldap.port", "must be from 0 to 65535");
  out.port = static_cast<std::uint16_t>(port != 0 ? port : out.transport == Transport::ldaps ? 636 : 389);
  if (out.base_dn.empty()) in.error("http.auth.ldap.baseDN", "is missing; set it to the entry above the users");
  if (out.user_attribute.empty()) {
    in.error("http.auth.ldap.userAttribute", "is missing; set it to an attribute such as uid or sAMAccountName");
  }
  if (out.skip_verify && out.transport != Transport::plain) {
    in.warn("http.auth.ldap.skipVerify", "lets any server on the path read passwords; set caCert instead");
  }
  return out;
}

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

void read_ldap_feature(const Section& file, Config& out) {
  const Ldap ldap = read_ldap(file);
  Auth& logins = out.http.auth;
  logins.settings.set(ldap);
  logins.directory = ldap.has_value();
  if (ldap) logins.files.insert(logins.files.end(), {ldap->credentials_file, ldap->ca_file});
}

void check_ldap_feature(const ValidFile& file) {
  if (const Ldap& ldap = file.config.http.auth.settings.get<Ldap>())
    warn_about_directory(*ldap, file.given.object("http.auth.ldap"));
}

}  // namespace

constinit const Feature ldap_feature{rows::ldap_keys, read_ldap_feature, check_ldap_feature};

Result<auth::LdapAccount> load_ldap_account(const std::string& file) {
  if (file.empty()) return auth::LdapAccount{};
  auto content = load_secret_file(file);
  if (!content) return std::move(content).error().with_context("http.auth.ldap.credentialsFile");
  const Value* dn = content->find("bindDN");
  const Value* password = content->find("bindPassword");
  if (dn == nullptr || password == nullptr || !dn->scalar() || !password->scalar()) {
    return make_error(ErrorCode::invalid, Subject::config,
                      "http.auth.ldap.credentialsFile: " + file + " must have the keys bindDN and bindPassword");
  }
  return auth::LdapAccount{.dn = dn->text, .password = password->text};
}

}  // namespace hansa::config
