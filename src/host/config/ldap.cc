#include "host/config/ldap.h"

#include <algorithm>
#include <cctype>

#include "host/config/secret_file.h"

namespace hansa::config {
namespace {

bool has_only_alphanumerics_and(std::string_view text, std::string_view others) {
  return std::ranges::all_of(
      text, [others](char c) { return std::isalnum(static_cast<unsigned char>(c)) || others.contains(c); });
}

std::string read_ldap_host(const Reader& in, Problems& problems) {
  std::string host = in.text("http.auth.ldap.address");
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host.empty() || !has_only_alphanumerics_and(host, ".-_:") || std::ranges::count(host, ':') == 1) {
    problems.error("http.auth.ldap.address", "must be the server's name or IP address, without a scheme or port");
  }
  return host;
}

// The user attribute becomes a part of the search filter.
std::string read_ldap_attribute(const Reader& in, const std::string& path, Problems& problems) {
  std::string name = in.text(path);
  if (!has_only_alphanumerics_and(name, ".-;")) problems.error(path, "must be the name of one attribute");
  return name;
}

auth::LdapSettings::Transport read_ldap_transport(const Reader& in, Problems& problems) {
  using Transport = auth::LdapSettings::Transport;
  const bool start_tls = in.flag("http.auth.ldap.startTLS");
  if (!in.flag("http.auth.ldap.insecure")) {
    if (start_tls) {
      problems.warn("http.auth.ldap.startTLS", "has no effect without \"insecure\": true, as in zot; LDAPS is used");
    }
    return Transport::ldaps;
  }
  if (start_tls) return Transport::start_tls;
  problems.warn("http.auth.ldap.insecure", "sends passwords to the LDAP server unencrypted; add \"startTLS\": true");
  return Transport::plain;
}

}  // namespace

std::optional<auth::LdapSettings> read_ldap(const Reader& in, Problems& problems) {
  using Transport = auth::LdapSettings::Transport;
  if (!in.has("http.auth.ldap")) return std::nullopt;
  auth::LdapSettings out{.host = read_ldap_host(in, problems),
                         .transport = read_ldap_transport(in, problems),
                         .skip_verify = in.flag("http.auth.ldap.skipVerify"),
                         .ca_file = in.text("http.auth.ldap.caCert"),
                         .credentials_file = in.text("http.auth.ldap.credentialsFile"),
                         .base_dn = in.text("http.auth.ldap.baseDN"),
                         .subtree = in.flag("http.auth.ldap.subtreeSearch"),
                         .user_attribute = read_ldap_attribute(in, "http.auth.ldap.userAttribute", problems),
                         .user_filter = in.text("http.auth.ldap.userFilter"),
                         .group_attribute = read_ldap_attribute(in, "http.auth.ldap.userGroupAttribute", problems),
                         .group_base_dn = in.text("http.auth.ldap.groupBaseDN"),
                         .nested_groups = in.flag("http.auth.ldap.nestedGroups")};
  if (out.nested_groups && out.group_base_dn.empty()) {
    problems.error("http.auth.ldap.nestedGroups", "needs groupBaseDN, the entry above the groups");
  }
  const std::int64_t port = in.integer("http.auth.ldap.port");
  if (port < 0 || port > 65535) problems.error("http.auth.ldap.port", "must be from 0 to 65535");
  out.port = static_cast<std::uint16_t>(port != 0 ? port : out.transport == Transport::ldaps ? 636 : 389);
  if (out.base_dn.empty()) problems.error("http.auth.ldap.baseDN", "is missing; set it to the entry above the users");
  if (out.user_attribute.empty()) {
    problems.error("http.auth.ldap.userAttribute", "is missing; set it to an attribute such as uid or sAMAccountName");
  }
  if (out.skip_verify && out.transport != Transport::plain) {
    problems.warn("http.auth.ldap.skipVerify", "lets any server on the path read passwords; set caCert instead");
  }
  return out;
}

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
