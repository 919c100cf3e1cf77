// Imports the API keys, stars and bookmarks of zot's users, once per source.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "extensions/accounts/accounts.h"
#include "extensions/migrate/zot/record_source.h"

namespace hansa::importer::zot {

// The bbolt bucket, the Redis hash and the DynamoDB attribute that hold these records, keyed by user name.
inline constexpr std::string_view user_data_table = "UserData";

struct UserData {
  std::vector<std::string> groups;
  std::vector<accounts::ApiKeyRecord> api_keys;
  accounts::Marks marks;
};

// Decodes a UserData record from JSON. Fails with ErrorCode::corrupt if any part of it is malformed.
//
// zot stores a key's scopes as free text and ignores them. If they are all valid scopes of Hansa, they are enforced.
// Otherwise their meaning is unknown: the key keeps the owner's rights to repositories, and has no other right.
Result<UserData> decode_user_data(std::string_view json);

struct UserDataReport {
  std::uint64_t api_keys = 0;  // New ones.
  std::uint64_t marks = 0;     // New stars and bookmarks.
  std::uint64_t skipped = 0;   // Users whose data is malformed or exceeds a limit. Each is logged.
};

// The metadata remembers `source_id` after a complete run, and a later call with that id does nothing. An interrupted
// run can be repeated, and several nodes may run it at once. No run restores a revoked key. Fails with the errors of
// the source and of the catalog.
//
// The keys of `htpasswd_users` end when their owner is removed from that file. The origin of other users is unknown.
io::Task<Result<UserDataReport>> import_user_data(accounts::Accounts& accounts, RecordSource& source,
                                                  std::string source_id, std::set<std::string> htpasswd_users,
                                                  Logger& log);

}  // namespace hansa::importer::zot
