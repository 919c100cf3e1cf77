// API keys in zot's format: "zak_" and 32 hexadecimal digits, used as the password of their owner. The store holds only
// a hash of each key.
//
// Every method may also fail with the errors of catalog::Catalog, such as unavailable.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the object.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/random.h"
#include "base/mutex.h"
#include "catalog/catalog.h"
#include "extensions/accounts/listing.h"
#include "extensions/accounts/records.h"
#include "registry/auth/access.h"
#include "registry/record_reader.h"

namespace hansa::accounts {

// A key's time of last use is updated only if the stored time is at least this old.
inline constexpr io::Duration last_use_precision = std::chrono::hours(1);

// KeyUsage collects the times at which API keys are used and stores them in batches, so that a request with a key needs
// no commit.
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the object.
class KeyUsage {
 public:
  explicit KeyUsage(catalog::Catalog& catalog) : catalog_(catalog) {}

  void note(const ApiKeyRecord& key, std::int64_t now_ms);
  // Returns the stored time, or a later one that this node has not stored yet.
  std::int64_t last_use(const ApiKeyRecord& key) const;
  // Stores the collected times. After a failure, the remaining ones are kept for the next call.
  io::Task<Result<void>> flush();

 private:
  using Times = std::map<std::string, std::int64_t>;  // By key id.
  Times next_batch() const;

  catalog::Catalog& catalog_;
  mutable Mutex mutex_;
  Times pending_ HANSA_GUARDED_BY(mutex_);  // Bounded by the number of keys.
};

inline constexpr std::size_t max_api_keys_per_user = 100;
inline constexpr std::size_t max_imported_keys_per_user = 1000;  // zot has no limit.
inline constexpr std::size_t max_label_bytes = 256;

bool is_api_key(std::string_view text);
// Returns the SHA-256 of the key's digits in hexadecimal, as zot stores it. REQUIRES: is_api_key(key).
std::string hash_of_api_key(std::string_view key);

struct KeyRequest {
  auth::Identity creator;  // With the groups that its method reports, without accessControl.groups.
  std::string label = {};
  std::vector<std::string> scopes = {};
  std::int64_t expires_ms = 0;  // Since 1970. 0 means never, or when the creating key expires.
  std::string user_agent = {};
  std::string subject = {};               // Of a creator with an LDAP password. It must have the name (Binding).
  std::string password_fingerprint = {};  // Of the creator's line in the htpasswd file, if there is one.
  std::string login_stamp = {};           // Of a creator with the password of a local user (Binding).
};

struct CreatedKey {
  ApiKeyRecord record;
  std::string secret;  // It cannot be recovered later.
};

class ApiKeys {
 public:
  ApiKeys(catalog::Catalog& catalog, registry::RecordReader& reader, KeyUsage& usage, io::Random& random)
      : catalog_(catalog), reader_(reader), usage_(usage), random_(random) {}

  // Makes all keys, also existing ones, expire this long after their creation at the latest. Zero is no limit.
  void set_max_lifetime(io::Duration limit) { max_lifetime_ = limit; }
  io::Duration max_lifetime() const { return max_lifetime_; }
  // Returns the earlier of the key's own expiry and that by the maximum lifetime, or 0 for never.
  std::int64_t expiry_of(const ApiKeyRecord& key) const;

  // Creates a key for its creator, who must have logged in with a password, a session or a key without scopes. A key
  // that another key creates expires no later than that key and is revoked with it. Fails with denied if these rules
  // are broken, with invalid for a bad label, scope or expiry, and with too_many if a limit is reached.
  io::Task<Result<CreatedKey>> create(KeyRequest request);
  // Stores keys of `user` from zot and returns how many were new. It skips those that were imported before, even if
  // they have been revoked since. A record without an origin gets zot_origin, and `groups` apply to it until the user
  // logs in. Fails with too_many and Subject::request if a limit of keys is reached.
  io::Task<Result<std::size_t>> add_imported(std::string user, std::vector<std::string> groups,
                                             std::vector<ApiKeyRecord> records);

  // These look up a key for a request, and fail like RecordReader. `secret` must satisfy is_api_key()
  // and outlive the task. `client` counts for the limit on unknown credentials.
  io::Task<Result<Credential<ApiKeyRecord>>> find_by_secret(std::string_view secret, std::string client = {});
  io::Task<Result<Credential<ApiKeyRecord>>> find(std::string id, std::string client = {});
  // Records that a request was admitted with the key. It does no I/O.
  void note_use(const ApiKeyRecord& key);
  // Returns keys, including expired ones.
  io::Task<Result<Page<ApiKeyRecord>>> list(ListQuery query);

  // Revokes a key and all keys that descend from it, and returns them. Fails with not_found if it does not exist, or if
  // `user` is neither empty nor its owner.
  io::Task<Result<std::vector<ApiKeyRecord>>> revoke(std::string id, std::string user);
  // Revokes all keys of a user and returns them.
  io::Task<Result<std::vector<ApiKeyRecord>>> revoke_all(std::string user);

 private:
  io::Task<Result<Credential<ApiKeyRecord>>> read_key(const registry::ReadPoint& point, std::string id);
  // Revokes the key `root` with its descendants, or all of the user's keys if `root` is empty.
  io::Task<Result<std::vector<ApiKeyRecord>>> revoke_tree(std::string user, std::string root);

  catalog::Catalog& catalog_;
  registry::RecordReader& reader_;
  KeyUsage& usage_;
  io::Random& random_;
  std::atomic<io::Duration> max_lifetime_ = io::Duration::zero();
};

}  // namespace hansa::accounts
