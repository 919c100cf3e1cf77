// Parses and checks the JSON of requests about local users (docs/reference/openapi.yaml). Pure functions.
//
// Each fails with ErrorCode::invalid, and names the first bad field in the message and in the detail "field". No
// message contains a password or a hash.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/request_fields.h"
#include "base/result.h"

namespace hansa::users {

inline constexpr std::size_t max_name_bytes = 128;  // Of a user or a group.
inline constexpr std::size_t max_groups = 64;       // Of one user.
inline constexpr std::size_t min_password_bytes = 8;
inline constexpr std::size_t max_password_bytes = 72;        // bcrypt would ignore the rest.
inline constexpr std::size_t max_request_bytes = 120 * KiB;  // A larger htpasswd file is imported in parts.

// A change of one user. An absent field keeps its value.
struct Change {
  std::optional<std::string> password = {};
  std::optional<std::vector<std::string>> groups = {};  // Sorted, without duplicates.
  std::optional<bool> admin = {};
  std::optional<bool> disabled = {};
  bool keep_api_keys = false;  // Otherwise a new password revokes them.
  std::string version = {};    // If set, the user must still have this version.
};

struct NewUser {
  std::string name;
  Change values;  // It has a password.
};

struct OwnPasswordChange {
  std::string current_password;
  Change change;  // It has a password.
};

// By user name. The hash of a user whom the file locks is empty.
using PasswordHashes = std::map<std::string, std::string, std::less<>>;

Result<NewUser> parse_new_user(RequestFields& body);
Result<Change> parse_change(RequestFields& body);
Result<OwnPasswordChange> parse_own_password_change(RequestFields& body);
// Fails if any line of the file in the field "htpasswd" is malformed or beyond the limits of password_file.h.
Result<PasswordHashes> parse_import(RequestFields& body);

bool is_user_name(std::string_view name);

}  // namespace hansa::users
