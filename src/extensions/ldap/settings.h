// The section http.auth.ldap.
#pragma once

#include <cstdint>
#include <string>

namespace hansa::auth {

struct LdapSettings {
  enum class Transport : std::uint8_t { plain, start_tls, ldaps };

  std::string host;  // A name or an IP address, without brackets.
  std::uint16_t port = 0;
  Transport transport = Transport::ldaps;
  bool skip_verify = false;
  std::string ca_file;           // If empty, the system's authorities are trusted.
  std::string credentials_file;  // If empty, the search is anonymous.

  std::string base_dn;
  bool subtree = false;  // Otherwise only the direct children of base_dn are searched.
  std::string user_attribute;
  std::string user_filter;         // May be empty. The outer parentheses are optional.
  std::string group_attribute;     // May be empty.
  std::string group_base_dn = {};  // If set, groups are also searched below it by their members.
  bool nested_groups = false;      // Requires group_base_dn.

  bool operator==(const LdapSettings&) const = default;
};

// The account that searches for users. If the password is empty, the search is anonymous.
struct LdapAccount {
  std::string dn;
  std::string password;
};

}  // namespace hansa::auth
