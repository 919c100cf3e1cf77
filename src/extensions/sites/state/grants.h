// Describes a shared record as a set of named *grants*, such as "admin" or "public", so that the sites can merge the
// revocation of one grant into another version of the record (docs/design/sites.md).
//
// A value is the stored JSON object, which keeps the fields of later versions, or null for an absent record. All
// functions are pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "catalog/records/record_kinds.h"

namespace hansa::sites {

using catalog::Shared;
using Grants = std::vector<std::string>;

inline constexpr const char* whole_record = "record";  // The grant that ends when the record is deleted.
inline constexpr const char* every_grant = "*";

Shared shared_kind_of(std::string_view key);
// Returns the part of the key after the prefix of its kind. REQUIRES: the kind is shared.
std::string name_in(std::string_view key);
// Returns a name for people, such as "robot web/ci".
std::string label_of(std::string_view key);

// Returns a stored record without what each site keeps to itself, such as sessions and refresh tokens.
Json shared_part(Shared kind, Json stored);

// Returns the grants that `from` has, and that `to` lacks or has with another secret or subject.
Grants lost_grants(Shared kind, const Json& from, const Json& to);
// Like lost_grants(), and also names an expiry that has become earlier.
Grants revoked_grants(Shared kind, const Json& from, const Json& to);
// Returns true if `grant` ends with `revoked`, as the higher levels of a role do with a lower one.
bool ends_with_grant(const std::string& grant, const std::string& revoked);
// Returns `value` after the revocation of `grants` at the Unix time `time_ms`.
Json without_grants(Shared kind, Json value, const Grants& grants, std::int64_t time_ms);
// Returns the grants that make up the role of one item of a namespace's "members".
Grants grants_of_member(const Json& member);
// Returns the grant of being in a group. `origin` is empty for a local user.
std::string group_grant(const std::string& origin, const std::string& group);

}  // namespace hansa::sites
