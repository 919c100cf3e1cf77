// etcd::Store is the MetadataStore of a cluster. etcd is the source of truth. Snapshots read this node's view, a SQLite
// copy of the keys that one etcd watch keeps up to date (store/meta/sqlite/replica.h). docs/design/metadata.md gives
// the reasons for the following rules.
//
// - Every commit writes `<prefix>head` (H2). A barrier reads `head` linearizably and completes when the view has
//   applied that version. On etcd older than 3.4.42, 3.5.28 or 3.6.9 the read goes through the Raft log. Barriers that
//   arrive during a read share the next one, and the rate of reads is limited according to the number of members.
// - If the version of `head` skips a number, or a revision has fewer events than `head` states, an event was lost. The
//   view is reloaded before it serves another read.
// - If etcd's `head` is older than the view's, or has the same version but another operation id, etcd was rolled back.
//   The view is discarded and reloaded, and health().alarm is set on all members until the operator clears it
//   (alarm.h). Each new watch also checks `head` at the view's revision, to detect an etcd that was rolled back and
//   then advanced past the view. If that revision is compacted, the writer records decide (writers.h).
// - At startup, after an outage and twice a minute, `head` is read from every endpoint. If their histories differ, the
//   alarm is raised, and the store avoids the endpoints of the minority.
// - A lease expiry does not write `head`. A periodic check finds leased keys that remain only in the view, and reloads
//   the view.
// - A commit is applied at most once. The store never resends a commit that may have been applied, and returns
//   CommitStatus::unknown instead. A successful commit returns when the view shows it, or after `view_wait`.
// - A delete of an absent key is replaced by a compare, so that `n` in `head` equals the number of events.
// - etcd stores the records of images packed (packed_values.h). Callers and the view see JSON.
// - Correctness does not depend on leases, progress notifications or wall clocks.
// - As etcd approaches its quota, commits fail with ErrorCode::out_of_space: pushes first and removals last (space.h).
//
// Endpoints are tried in turn, and a working one stays in use. A barrier or commit that cannot reach any endpoint fails
// within its deadline. Later calls fail within `fast_fail`, and after a few seconds immediately, until a background
// probe succeeds. The deadlines stretch while etcd is slow and has a quorum (latency_monitor.h).
//
// Thread safety: as for MetadataStore.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/control_loop.h"
#include "base/io/executor.h"
#include "base/io/random.h"
#include "store/meta/etcd/channel.h"
#include "store/meta/feed.h"
#include "store/meta/replica/lost_changes.h"
#include "store/meta/replica/replicated_store.h"
#include "store/meta/sqlite/database.h"

namespace hansa::meta::etcd {

struct StoreOptions {
  std::vector<ChannelSettings> endpoints;
  std::string prefix = "hansa/";  // Prepended to every key in etcd.
  sqlite::DatabaseOptions view;   // The view's database file. Views do not need `full_sync`.
  // Writes the view on a dedicated thread instead of Pool::metadata.
  bool own_thread = true;
  const io::ControlLoop* control = nullptr;  // Renews the leases. If null, the store's executor does.
  // Adds a writer record to each commit. Without them a view has exactly the keys that its callers wrote, and `head`.
  bool writer_records = true;
  std::uint64_t quota_bytes = 2ULL * 1024 * 1024 * 1024;  // etcd's --quota-backend-bytes
  bool managed = false;                                   // Hansa compacts this etcd when space is short.
  io::Duration barrier_deadline = std::chrono::seconds(3);
  io::Duration commit_deadline = std::chrono::milliseconds(3500);
  // How long a call waits for the probe while etcd is unreachable.
  io::Duration fast_fail = std::chrono::milliseconds(700);
  // How long a commit waits to appear in the view.
  io::Duration view_wait = std::chrono::seconds(1);
  io::Duration probe_interval = std::chrono::milliseconds(250);
  // Further barriers fail with ErrorCode::too_many.
  std::size_t max_waiting = 2000;
  // Returns the number of members, which limits the rate of barrier reads. Called often and from any thread.
  std::function<std::size_t()> members = [] { return std::size_t{1}; };
  // Returns true if so many voters have a frozen disk that etcd has no quorum. It is called several times a second
  // while etcd is late, and is null if the disks are unknown.
  std::function<io::Task<bool>()> disks_frozen = nullptr;
  // Fetches a copy of a peer's view when this node's view (`stale`) is older than etcd's retained history. Returns the
  // path of a file written by Store::copy_view(), which the store removes after use. If the function is null or fails,
  // the view is loaded from etcd.
  std::function<io::Task<Result<std::string>>(std::unique_ptr<sqlite::ReadTransaction> stale)> peer_view = nullptr;
  DescribeDifference describe_difference = nullptr;  // Optional. See LostChanges.
  std::size_t history = default_history;  // Limits of the history kept for follow(), in change sets and in bytes.
  std::size_t history_bytes = default_history_bytes;
};

class Store : public ReplicatedStore {
 public:
  // Opens the view's file and starts following etcd on `executor`. Does not wait for etcd (see ready()). Fails with
  // ErrorCode::invalid if the options are unusable. The projections and all reference arguments must outlive the store.
  static Result<std::unique_ptr<Store>> open(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log,
                                             io::Executor& executor, ChannelFactory channels, StoreOptions options,
                                             std::vector<sqlite::Projection*> projections);

  // Replaces the list of endpoints. An unchanged list costs nothing, and an empty or invalid list is logged and
  // ignored.
  virtual void set_endpoints(std::vector<ChannelSettings> endpoints) = 0;
  // Lets snapshots use the view of an earlier process before etcd has confirmed it, as they do during any other outage.
  // Returns false if the view is incomplete or older than `revision`. Call it on the store's executor.
  virtual bool resume_view(Revision revision) = 0;
};

}  // namespace hansa::meta::etcd
