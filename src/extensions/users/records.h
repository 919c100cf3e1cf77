// Keys and values of the records of local users (docs/design/accounts.md). They have the format of the account records,
// and catalog::encode() and catalog::decode() accept them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/records/key_names.h"
#include "extensions/accounts/records.h"

namespace hansa::users {

inline constexpr std::string_view user_prefix = catalog::key_name::local_user;
inline constexpr std::string_view administrators_key = catalog::key_name::local_admins;
inline std::string key_of(std::string_view name) {
  return std::string(user_prefix).append(name);
}

// Marks an administrator among the groups that the sessions and keys of a local user read. It cannot be assigned, and
// grants nothing to a user of another source.
inline constexpr std::string_view administrators_group = "hansa:administrators";

// The commit that writes this record also copies what a request needs to the name's accounts::UserRecord. The id of
// that commit is the user's version.
struct User : catalog::RecordBase {
  static const catalog::Codec<User> codec;
  std::string name;
  std::string id;             // The subject. No later user of the same name has it.
  std::string password_hash;  // In the format of crypt(3).
  std::string login_stamp;    // See accounts::Binding.
  std::string key_stamp;
  std::vector<std::string> groups;  // Sorted.
  bool admin = false;
  bool disabled = false;
  bool suspended = false;      // It is disabled by a restore, and not by an administrator.
  bool hash_imported = false;  // No password has been set since an import, so another import may replace the hash.
  std::int64_t created_ms = 0;
  std::int64_t password_set_ms = 0;

  bool administers() const { return admin && !disabled; }
};

// Every commit that changes User::administers() compares and writes this record, so two commits cannot each remove one
// of the last two administrators.
struct Administrators : catalog::RecordBase {
  static const catalog::Codec<Administrators> codec;
  std::uint64_t count = 0;
};

}  // namespace hansa::users
