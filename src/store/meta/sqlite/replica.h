// Replica is a local copy of a remote metadata store in one SQLite file. It is the view of a cluster node. It has the
// same records and projections as sqlite::Store, but is written from the remote store's change sets. It uses
// synchronous=NORMAL, because changes lost in a power failure are received again. A change set is never split across
// transactions.
//
// Thread safety: call the writing methods from one thread at a time. position() and read() may be called from any
// thread.
#pragma once

#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "store/meta/sqlite/database.h"
#include "store/meta/store.h"

namespace hansa::meta::sqlite {

struct ReplicaPosition {
  Revision revision = 0;           // All changes up to this revision have been applied.
  std::uint64_t head_version = 0;  // The version of the key `head`.
  std::string head_operation;
  // Opaque bytes that identify the remote store: etcd's cluster id, or the state of a commit log's state machine. Empty
  // for a new or partly loaded file.
  std::string origin;
};

// Returns the revisions and the version of a key without its value. They are 0 if the key is absent.
using VersionLookup = std::function<Result<KeyValue>(const std::string& key)>;

struct ReplicaUpdate {
  std::span<const ChangeSet> changes;  // In order, and after the current position.
  std::string origin;
};

// Selects at most `limit` records with keys in (after, to]. An empty `to` means no upper bound. Leased keys do not
// count.
struct SumRange {
  std::string after;
  std::string to;
  std::size_t limit = std::numeric_limits<std::size_t>::max();
};

// The hexadecimal 128-bit checksum of the records under each first path component, sorted by component.
struct ReplicaSums {
  Revision revision = 0;  // The revision that was read.
  std::string last;       // The key at which the limit was reached, or empty if it was not.
  std::vector<std::pair<std::string, std::string>> sums;
};

// A load commits a transaction after this many changed records. It then no longer reports individual changes to
// listeners.
inline constexpr std::size_t load_transaction_limit = 50'000;
inline constexpr std::size_t load_comparison_limit = 5'000;  // The stored records that a load compares at a time.

// Because a replica is only a copy, a corrupt or unsupported file is renamed to <path>.damaged and replaced by an empty
// one. This happens on open, or after a read or write finds corruption and the last reader has finished. The position
// is then reset, and read() and apply() fail with ErrorCode::unavailable until the replica has been loaded.
class Replica {
 public:
  virtual ~Replica() = default;
  // Opens the file, creating it if necessary.
  static Result<std::unique_ptr<Replica>> open(io::Disk& disk, io::Clock& clock, Logger& log, DatabaseOptions options,
                                               std::vector<Projection*> projections);

  // Removes the file of a closed replica and SQLite's auxiliary files. Errors are ignored, because the next copy starts
  // by removing the same files.
  static void remove_files(io::Disk& disk, const std::string& path);

  virtual ReplicaPosition position() const = 0;
  virtual Result<std::unique_ptr<ReadTransaction>> read() = 0;

  // Applies change sets in order, in one transaction. Skips those at or before the current position. position() changes
  // after the COMMIT. A change set without `head` (a lease expiry) advances the revision but not the head version.
  virtual Result<void> apply(std::span<const ChangeSet> changes) = 0;
  // Calls `decide` and stores its changes and its origin, all in one transaction.
  virtual Result<void> update(const std::function<Result<ReplicaUpdate>(const VersionLookup&)>& decide) = 0;

  // To reload the replica, call begin_load(), then load() with pages of records in key order, then finish_load().
  // Records that appear in no page are removed, and projections get a history_lost() call. Any other write abandons the
  // load.
  //
  // Readers see the old state until finish_load(), unless more than load_transaction_limit records change. In that case
  // they see intermediate states, so the owner must not serve reads during a load. The origin stays empty until the
  // end, so a partial load can be recognized after a crash.
  //
  // finish_load() returns the changes for listeners. If this load or an abandoned one exceeded the limit, it returns
  // only ChangeSet::more.
  virtual Result<void> begin_load() = 0;
  virtual Result<void> load(std::span<const KeyValue> page) = 0;
  virtual Result<ChangeSet> finish_load(Revision revision, std::string origin) = 0;
  // Returns the earliest modification among the records that load() has added to or changed in a complete replica. If
  // the replica had already passed that revision, the records stem from another history. Leased keys do not count.
  // finish_load() and discard() reset the result. This counts as a writing method.
  virtual std::optional<Revision> earliest_loaded_change() const = 0;

  // Removes all records. Used when the remote store was rolled back or replaced.
  virtual Result<void> discard() = 0;
  virtual Result<void> set_origin(std::string origin) = 0;
  // Copies the replica to a new file that can itself be opened as a replica. Reads and writes may continue meanwhile.
  // Fails with ErrorCode::exists if `path` exists.
  virtual Result<void> copy_to(const std::string& path) = 0;
  // Computes checksums of a key range (see meta::ViewSums). Skips leased keys (liveness/, task/).
  virtual Result<ReplicaSums> sums(const SumRange& range) = 0;
};

}  // namespace hansa::meta::sqlite
