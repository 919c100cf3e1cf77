// The configured sources of users, and the rules for sharing a name between them. Pure functions.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "extensions/accounts/records.h"
#include "registry/auth/htpasswd.h"
#include "registry/auth/method.h"
#include "registry/auth/provider_lookup.h"

namespace hansa::api {

struct UserSources {
  std::shared_ptr<auth::GroupLookup> directory = nullptr;  // Null without LDAP.
  auth::AskProvider ask_provider = nullptr;                // Not null if an identity provider is among `origins`.
  std::vector<std::string> origins = {};                   // See extensions/accounts/records.h.
  std::vector<std::vector<std::string>> links = {};        // In the origins of one link, a name means the same person.
  io::Duration recheck_interval = std::chrono::minutes(10);
  std::shared_ptr<const auth::Htpasswd::Names> file_names = nullptr;  // Null without an htpasswd file.

  // Returns true if the file has a line for the name, also a locked one. No local user can then use the name.
  bool file_has_line(std::string_view name) const { return file_names != nullptr && file_names->contains(name); }
  bool has(std::string_view origin) const { return std::ranges::count(origins, origin) > 0; }
  bool are_linked(std::string_view one, std::string_view other) const {
    return std::ranges::any_of(links, [one, other](const std::vector<std::string>& link) {
      return std::ranges::count(link, one) > 0 && std::ranges::count(link, other) > 0;
    });
  }
};

inline bool is_provider(std::string_view origin) {
  return origin.starts_with(accounts::openid_origin_prefix);
}

// Returns the origins whose bindings keep `subject` of `origin` from having the name. For example, a binding of "alice"
// at "ldap" conflicts with "alice" from "openid:google", unless the two origins are linked.
inline std::vector<std::string> conflicting_origins(const accounts::UserRecord& record, const std::string& origin,
                                                    const std::string& subject, const UserSources& sources) {
  std::vector<std::string> found;
  for (const auto& [other, binding] : record.bindings) {
    // Two clients at one issuer report the same subject.
    const bool is_same_person =
        binding.subject == subject && (other == origin || (is_provider(other) && is_provider(origin)));
    if (!is_same_person && (other == origin || !sources.are_linked(origin, other))) found.push_back(other);
  }
  return found;
}

}  // namespace hansa::api
