// log::Store is the MetadataStore of nodes that share a bucket or a DynamoDB table. It is a replicated state machine
// over a CommitLog: every node applies the same entries in order to its SQLite view and evaluates the compares itself.
// docs/design/commit-log.md gives the rules and their reasons.
//
// - An uncontended commit costs one create and one read, and returns when the view shows it. A barrier costs two reads,
//   which concurrent callers share.
// - All Lease objects of a store depend on one node lease, so the `ttl` of lease() is ignored and granting one costs no
//   request. A commit may only use leases of its own store. After the node lease has expired, they report !alive(), and
//   the store obtains a new node lease by itself.
// - While the log cannot be used, barriers and commits fail with ErrorCode::unavailable, after `fast_fail` immediately.
//   Snapshots keep working.
// - A store that finds items of the log missing repairs the log from its view. If that is not safe, it saves the view
//   in the bucket and behaves as in an outage, and status().damage says why.
// - While the provider ignores the condition of a create, commits fail with ErrorCode::unavailable and
//   health().refuses_all_writes is set. Barriers keep working.
// - health().alarm is "rewound" on every node from a restore (restore.h) until any node calls clear_alarm().
//
// Thread safety: as for MetadataStore, but await close() on the store's executor.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/executor.h"
#include "base/io/peer_records.h"
#include "base/io/random.h"
#include "base/log.h"
#include "base/version.h"
#include "store/meta/log/commit_log.h"
#include "store/meta/replica/lost_changes.h"
#include "store/meta/replica/replicated_store.h"
#include "store/meta/store.h"
#include "store/object_store/object_store.h"

namespace hansa::meta::log {

inline constexpr std::size_t max_cluster_id_bytes = 128;

// The verbs of the peer protocol that Store::handle_peer() serves. Requests and responses have binary bodies of at most
// max_peer_body_bytes. Their arguments and results are {"sha256":HEX} of the body, so that the signature covers it.
inline constexpr std::string_view append_verb = "log.append";      // Asks the preferred writer to append a batch.
inline constexpr std::string_view entries_verb = "log.entries";    // Delivers new entries.
inline constexpr std::string_view position_verb = "log.position";  // Asks how far a peer's view has come.
inline constexpr std::size_t max_peer_body_bytes = 2 * MiB;

// All references must outlive the store.
struct StorePorts {
  CommitLog& commit_log;
  object_store::ObjectStore& bucket;  // Holds the checkpoints.
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  Logger& log;
  io::Executor& executor;  // Runs the store's tasks and callbacks.
};

// Safety depends on none of these values, as long as no item of the log is lost.
struct Timings {
  // Other nodes end this node's lease when they have seen no batch from it for this long.
  io::Duration lease_ttl = std::chrono::seconds(90);
  io::Duration renew_interval = std::chrono::seconds(45);        // An idle node appends an empty batch this often.
  io::Duration poll_interval = std::chrono::seconds(5);          // An idle node looks for new entries this often.
  io::Duration verify_interval = std::chrono::minutes(1);        // How often Store::verify() runs by itself.
  io::Duration test_interval = std::chrono::minutes(1);          // How often a writer checks create-only writes.
  io::Duration retry_interval = std::chrono::milliseconds(250);  // The first delay after a failure; see log_backoff().
  io::Duration read_timeout = std::chrono::seconds(5);           // For one read of an item.
  // A node that has not seen the end of the log for this long also looks for later entries before it takes an absent
  // entry for the end, because that entry may have been lost.
  io::Duration look_ahead_after = std::chrono::seconds(1);
  // Limits one create. It is long because SeaweedFS delays overlapping writes of a key in steps of 2 s.
  io::Duration write_timeout = std::chrono::seconds(15);
  io::Duration forward_timeout = std::chrono::seconds(3);  // For the preferred writer. The next gets twice as long.
  io::Duration barrier_deadline = std::chrono::seconds(5);
  io::Duration commit_deadline = std::chrono::seconds(20);
  io::Duration fast_fail = std::chrono::milliseconds(700);  // Calls fail at once when an outage has lasted this long.
  // A checkpoint is written after this time or this number of entries, whichever comes first. A large store also waits
  // until the log has grown in proportion to its size (checkpoint_schedule.h).
  io::Duration checkpoint_interval = std::chrono::hours(1);
  std::uint64_t checkpoint_entries = 1000;
  // The number of entries causes no checkpoint sooner than this after the last one, so that a node can load a
  // checkpoint before it is deleted. At most a twelfth of `retention` applies.
  io::Duration checkpoint_spacing = std::chrono::minutes(5);
  io::Duration retention = std::chrono::hours(1);  // The time between a trim point and the deletion of its entries.
};

// The last barrier of an earlier process on the same view.
struct EarlierBarrier {
  Revision revision = 0;
  io::BootTime began;
};

struct StoreOptions {
  std::string cluster_id;
  // The cluster's directory in the bucket, "_hansa/<cluster id>/". Checkpoints are stored under <prefix>checkpoints/.
  std::string prefix;
  // The view's database file. A view of another cluster is replaced. While the store writes a checkpoint, it keeps a
  // copy of the view at <path>.checkpoint.
  sqlite::DatabaseOptions view;
  bool own_thread = true;  // Writes the view on a dedicated thread instead of Pool::metadata.
  // The store starts a new log only if it finds no entry, no checkpoint and nothing under <prefix>objects/, and this
  // function returns true. It exists to look for the cluster's objects in other buckets. Null means true, which is also
  // right for a node that joins: the node that wrote the cluster's descriptor may have crashed before its first entry.
  std::function<io::Task<Result<bool>>()> may_create = nullptr;
  // Called at most once, after ready() has succeeded, if this node must stop: the log was restored or has a newer
  // format. The error tells the operator what to do. All later calls of the store fail.
  std::function<void(const Error&)> on_stop = nullptr;
  // Optional. Receives the number of records that have been loaded from a checkpoint, and the number that it has.
  std::function<void(std::uint64_t loaded, std::uint64_t total)> on_load_progress = nullptr;
  DescribeDifference describe_difference = nullptr;  // Optional. See LostChanges.
  // If true, ready() returns before the store has written anything, and writes fail until join() has succeeded.
  bool joins_later = false;
  // Set it only if the log is in the bucket. The store then races creates of keys with this prefix after its start.
  std::string race_prefix = {};
  // No other process writes the log, so this store writes even if the provider ignores the condition of a create.
  bool sole_writer = false;
  // Set it if the bucket or table is known to be unreachable. ready() then returns at once if the view's file has at
  // least this revision, and the store behaves as in an outage until it has checked the view against the log.
  std::optional<EarlierBarrier> start_from_view = std::nullopt;
  Timings timings;
  std::size_t checkpoint_part_bytes = 8 * MiB;  // The size of a part before it is compressed.
  std::size_t max_waiting = 2000;               // Further barriers or commits fail with ErrorCode::too_many.
};

// Lets nodes hand their batches to one preferred writer, which sends new entries to its peers. Without peers the store
// is equally correct, but nodes compete for each entry and learn of other nodes' commits by polling.
struct Peers {
  io::PeerNetwork* network = nullptr;  // Must stay valid until Store::close() has returned or it was replaced.
  io::NodeId self;
  // Returns the reachable nodes, including this one, in an order on which all nodes agree. The first is the preferred
  // writer. Called on the store's executor for every batch, so it must be cheap.
  std::function<std::vector<io::NodeId>()> ranked;
  io::PeerRecords* records = nullptr;  // A writer that fails gets a penalty there. May be null. Valid like `network`.
};

struct LogStatus {
  std::uint64_t entry = 0;          // The number of the last entry that the view shows.
  std::uint32_t format = 0;         // The format that the cluster writes.
  std::uint32_t common_format = 0;  // The newest format that all nodes with a lease support.
  std::size_t node_leases = 0;
  std::string checkpoint;              // The name of the newest checkpoint, or empty.
  std::uint64_t checkpoint_entry = 0;  // The last entry that it covers.
  std::uint64_t reads = 0;             // Requests of this process to the CommitLog.
  std::uint64_t creates = 0;
  std::uint64_t removes = 0;
  std::string damage;  // Why this node is read-only although it reaches the log, and what to do. Usually empty.
};

class Store : public ReplicatedStore, public InheritedView {
 public:
  // Opens the view's file and starts the store on its executor. Does not wait for the log. The projections must outlive
  // the store.
  //
  // ready() waits while the provider is unreachable. It fails with ErrorCode::unsupported if a new log's provider has
  // no create-only writes or the log has a newer format, with corrupt if the log was lost, went back or is damaged,
  // with denied if the metadata can be read anonymously, and with the provider's unauthenticated, denied or invalid.
  // Without `joins_later`, it also waits while the provider of an existing log has no create-only writes.
  static Result<std::unique_ptr<Store>> open(StorePorts ports, StoreOptions options,
                                             std::vector<sqlite::Projection*> projections);

  // Completes the start of a store with StoreOptions::joins_later, and waits and fails like ready(). Before its first
  // write, the store asks `members` for their positions, because only they can know of a last entry that was deleted.
  // The network must stay valid until close() has returned.
  virtual io::Task<Result<void>> join(Peers members) = 0;
  // May be called at any time. Calls to a network that is being replaced may still be in progress.
  virtual void set_peers(Peers peers) = 0;
  // Serves the verbs above. The caller must have authenticated the peer.
  virtual io::Task<Result<io::PeerResponse>> handle_peer(io::PeerRequest request) = 0;

  // Reads some recent entries again, and fails if the log went back. Call it before deleting content.
  virtual io::Task<Result<void>> verify() = 0;
  // Writes a checkpoint of all commits that were acknowledged before the call, and returns its name. It first
  // repairs the log if that is necessary and safe.
  virtual io::Task<Result<std::string>> checkpoint() = 0;
  // Makes all nodes write `format`, after which versions that lack it cannot start. Fails with ErrorCode::unsupported
  // if this version lacks it, and with precondition if another running node does. A lower format has no effect.
  virtual io::Task<Result<void>> raise_format(std::uint32_t format) = 0;
  virtual LogStatus status() const = 0;  // Cheap, and callable from any thread.
};

}  // namespace hansa::meta::log
