#include "auth/ldap/names.h"

#include <algorithm>
#include <cctype>

#include "base/bytes.h"

namespace hansa::auth::ldap {

std::string search_filter(const LdapSettings& settings, std::string_view user) {
  std::string filter = "(" + settings.user_attribute + "=";
  for (const char& c : user) {
    const bool literal = c >= ' ' && c <= '~' && !std::string_view("*()\\").contains(c);
    filter += literal ? std::string{c} : "\\" + hex_encode(as_bytes({&c, 1}));
  }
  filter += ')';
  const std::string& more = settings.user_filter;
  if (more.empty()) return filter;
  return "(&" + filter + (more.starts_with('(') ? more : "(" + more + ")") + ")";
}

std::optional<std::string> stored_name(std::string_view sent, const std::vector<std::string>& stored) {
  if (std::ranges::find(stored, sent) != stored.end()) return std::string(sent);
  const auto lower = [](unsigned char c) { return std::tolower(c); };
  const auto similar = [&](const std::string& name) { return std::ranges::equal(name, sent, {}, lower, lower); };
  if (std::ranges::count_if(stored, similar) != 1) return std::nullopt;
  return *std::ranges::find_if(stored, similar);
}

}  // namespace hansa::auth::ldap
