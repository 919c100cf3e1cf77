// The states from which a restore can continue the log, and what it would discard by choosing one. Private to this
// module.
//
// Thread safety: use it on one executor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "store/meta/log/checkpoints.h"
#include "store/meta/log/log_client.h"

namespace hansa::meta::log {

// A checkpoint or a saved view in a temporary database.
struct RestoreSource {
  std::string name;
  std::string path;
  std::unique_ptr<sqlite::Replica> replica;
  State state;
  std::uint64_t replayed = 0;  // The number of entries that were applied after the checkpoint.

  // Applies the effects of `step`, which may change `state`.
  io::Task<Result<void>> update(const std::string& cluster_id,
                                std::function<Result<Effects>(const sqlite::VersionLookup&)> step);
};

// What `other` has and `chosen` lacks or has with another value.
struct Difference {
  std::uint64_t tags = 0;
  std::uint64_t other_records = 0;
  // `chosen` has a record from before the revision of `other` that `other` does not have in that form.
  bool contradicts = false;
};
// Reads both databases completely, so call it on a blocking pool. Records under a lease do not count.
Result<Difference> compare_sources(const RestoreSource& chosen, const RestoreSource& other);

// Returns false if `earlier` has applied a batch that `later` cannot have applied.
bool leases_continue(const State& earlier, const State& later);

// The entries after a position that no restore can apply, because one before them is missing or damaged.
struct Remainder {
  std::uint64_t entries = 0;  // Including the missing ones.
  std::uint64_t tags = 0;     // The tags that the readable ones write.
};
// `existed` is an entry that is known to have existed, or 0. Seals do not count. In a log that cannot be listed, the
// size of the newest checkpoint decides how long a gap may be.
io::Task<Result<Remainder>> find_remainder(LogClient& client, std::uint64_t after, std::uint64_t existed,
                                           std::uint64_t checkpoint_bytes);

}  // namespace hansa::meta::log
