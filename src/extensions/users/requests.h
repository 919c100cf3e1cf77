// The requests about local users, and the checks that their lists of fields cannot state. Pure functions.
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
#include "base/result.h"
#include "host/api/admin/paging.h"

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

// By user name. The hash of a user whom the file locks is empty.
using PasswordHashes = std::map<std::string, std::string, std::less<>>;

// Sorts the groups, and checks them and the password.
Result<Change> checked(Change change);
Result<void> check_user_name(std::string_view name);
// Fails if any line of the file is malformed or beyond the limits of password_file.h.
Result<PasswordHashes> parse_import(std::string_view htpasswd);

bool is_user_name(std::string_view name);

}  // namespace hansa::users

namespace hansa::requests {

inline constexpr FieldRules password_rules{.about = "From 8 to 72 bytes.",
                                           .format = FieldFormat::password,
                                           .min = users::min_password_bytes,
                                           .max = users::max_password_bytes};
inline constexpr FieldRules groups_rules{.about = "Each name has 1 to 128 bytes.", .max = users::max_groups};
inline constexpr FieldRules keep_api_keys_rules{"Otherwise a new password revokes them."};

struct UserPage : Page {
  std::string prefix = {};
};
void for_fields(Is<UserPage> auto& self, auto field) {
  field.sparse("prefix", self.prefix, {.about = "The start of the names.", .format = FieldFormat::line});
  for_fields(as_base<Page>(self), field);
}

struct NewUser {
  std::string name = {};
  std::string password = {};
  std::optional<std::vector<std::string>> groups = {};
  std::optional<bool> admin = {};
  std::optional<bool> disabled = {};
};
void for_fields(Is<NewUser> auto& self, auto field) {
  field("name", self.name, {"A letter or digit, and then at most 127 ASCII letters, digits and . _ - + @"});
  field("password", self.password, password_rules);
  field.sparse("groups", self.groups, groups_rules);
  field.sparse("admin", self.admin);
  field.sparse("disabled", self.disabled);
}

struct OneUser {
  std::string user = {};
};
void for_fields(Is<OneUser> auto& self, auto field) {
  field("user", self.user);
}

struct UserChange {
  std::string user = {};
  users::Change change = {};
};
void for_fields(Is<UserChange> auto& self, auto field) {
  field("user", self.user);
  field.sparse("password", self.change.password, password_rules);
  field.sparse("groups", self.change.groups, groups_rules);
  field.sparse("admin", self.change.admin);
  field.sparse("disabled", self.change.disabled);
  field.sparse("keepApiKeys", self.change.keep_api_keys, keep_api_keys_rules);
  field.sparse("version", self.change.version,
               {"If the user has another version, the answer is 409. `groups` needs it.", FieldFormat::line});
}

struct UserDeletion {
  std::string user = {};
  std::string version = {};
};
void for_fields(Is<UserDeletion> auto& self, auto field) {
  field("user", self.user);
  field.sparse("version", self.version, {"If the user has another version, the answer is 409.", FieldFormat::line});
}

struct UserImport {
  std::string htpasswd = {};
};
void for_fields(Is<UserImport> auto& self, auto field) {
  field("htpasswd", self.htpasswd);
}

struct OwnPassword {
  std::string current_password = {};
  std::string password = {};
  bool keep_api_keys = false;
};
void for_fields(Is<OwnPassword> auto& self, auto field) {
  field("currentPassword", self.current_password, {.format = FieldFormat::password});
  field("password", self.password, password_rules);
  field.sparse("keepApiKeys", self.keep_api_keys, keep_api_keys_rules);
}

}  // namespace hansa::requests
