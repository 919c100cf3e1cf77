// The keys that sign Hansa's own tokens. Each is derived from a stored salt and the node's secret, so with
// cluster.secretFile the metadata alone does not reveal it. Until the first rotation there is no record, and the only
// key has an empty salt.
//
// Known keys are read without a barrier, so a revoked key stays valid on another node until its view has caught up.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the object.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/random.h"
#include "base/key_ring.h"
#include "extensions/accounts/records.h"
#include "registry/auth/signing_keys.h"
#include "registry/auth/token.h"
#include "registry/record_reader.h"

namespace hansa::accounts {

inline constexpr io::Duration signing_key_lifetime = std::chrono::days(7);
// How long a replaced key still verifies. It covers the lifetime of tokens, the uploads that they may finish
// afterwards, and nodes that sign with a stale view.
inline constexpr io::Duration retired_key_lifetime =
    auth::max_exchange_lifetime + auth::upload_token_grace + std::chrono::hours(2);
inline constexpr std::size_t max_signing_keys = 16;  // Further rotations revoke the oldest keys early.

// The total length of the user names that revoke_tokens() remembers, each for retired_key_lifetime. A call that would
// exceed it revokes the tokens of all users instead.
inline constexpr std::size_t max_revoked_name_bytes = 8 * 1024;

enum class Rotation : std::uint8_t {
  if_due,      // Only if the current key has reached signing_key_lifetime.
  keep_old,    // Tokens of the old keys stay valid until they expire.
  revoke_old,  // All tokens become invalid.
};

class StoredSigningKeys final : public auth::SigningKeys {
 public:
  StoredSigningKeys(catalog::Catalog& catalog, registry::RecordReader& reader, io::Random& random, KeyRing node_secret)
      : catalog_(catalog), reader_(reader), random_(random), node_secret_(std::move(node_secret)) {}

  io::Task<Result<auth::SigningKey>> current() override;
  io::Task<Result<std::optional<auth::SigningKey>>> find(std::string id, std::string client) override;

  // Returns the keys that verify, oldest first. The last one is current.
  io::Task<Result<std::vector<SigningKeysRecord::Key>>> list();
  // Returns true if Rotation::if_due would rotate, according to the local view.
  io::Task<Result<bool>> is_due();
  // Replaces the current key. Returns the id of the new one, or an empty string if none was due.
  io::Task<Result<std::string>> rotate(Rotation rotation);
  // Ends the tokens that `user` has been issued so far, as far as the clocks of the nodes agree.
  io::Task<Result<void>> revoke_tokens(std::string user);

 private:
  auth::SigningKey derive(const SigningKeysRecord::Key& key) const;
  io::Task<registry::RecordReader::Found<SigningKeysRecord>> read_fresh(std::string presented, std::string client = {});

  catalog::Catalog& catalog_;
  registry::RecordReader& reader_;
  io::Random& random_;
  const KeyRing node_secret_;
};

}  // namespace hansa::accounts
