// EtcdModel simulates an etcd cluster with any number of endpoints, including the faults of real ones: those listed in
// docs/design/hazards.md (H2, H3, H8, H15) and those in etcd's change log. It implements store/meta/etcd/channel.h, so
// the real etcd store, and with it a whole node, runs on it unchanged.
//
//   EtcdModel etcd(world);
//   Store::open(..., etcd.channels("node-1"), ...);          // a named client can be cut off individually
//   etcd.set_faults({.unknown_late = 20, .lost_event = 5});  // random faults, derived from the world's seed
//   etcd.next_txn(TxnFate::unknown_late);                    // one specific fault
//   etcd.cut("node-1"); etcd.pause("one"); etcd.set_available(false); etcd.heal();
//   etcd.restore(etcd.save()); etcd.lose_last(3);            // acknowledged commits are lost
//
// The model has its own executor, so a request that has arrived is applied even if its caller has stopped. The model
// must outlive its channels and watches.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "sim/ports/etcd_state.h"
#include "sim/ports/link.h"
#include "sim/ports/world.h"
#include "store/meta/etcd/channel.h"

namespace hansa::sim {

// The outcome of a transaction. For all but `normal`, the caller gets ErrorCode::ambiguous.
enum class TxnFate : std::uint8_t {
  normal,
  unknown_applied,  // Applied immediately.
  unknown_late,     // Evaluated after a delay of up to max_late, against the state at that time.
  unknown_lost,     // Never applied.
};

// Fault probabilities, in thousandths.
struct EtcdFaults {
  // Per call.
  unsigned refused = 0;  // The call fails with unavailable and has no effect.
  unsigned slow = 0;     // The request or the response takes up to max_slow, which may exceed the deadline.
  io::Duration min_delay = std::chrono::microseconds(100);  // Per direction, and per watch event.
  io::Duration max_delay = std::chrono::microseconds(500);
  io::Duration max_slow = std::chrono::seconds(3);
  // Per transaction.
  unsigned unknown_applied = 0;
  unsigned unknown_late = 0;
  unsigned unknown_lost = 0;
  io::Duration max_late = std::chrono::seconds(5);
  // Per read: it returns an older revision. Affects serializable reads, and linearizable reads in etcd versions that
  // can serve them stale (H2).
  unsigned stale = 0;
  std::uint64_t max_stale = 20;  // Revisions.
  // Per watch reply. A commit of Hansa writes the `head` key; a lease expiry does not.
  unsigned lost_event = 0;         // One event of a commit, other than its head, is missing.
  unsigned lost_revision = 0;      // All events of one commit are missing.
  unsigned lost_lease_expiry = 0;  // All events of a revision without a head, such as a lease expiry, are missing.
  unsigned repeated = 0;           // The reply starts with events that were already sent.
  unsigned early_progress = 0;     // A progress notification precedes the events that it covers.
  unsigned fragments = 0;          // The reply is split into fragments.
  unsigned broken = 0;             // The stream breaks instead.
  // Per lease grant or keep-alive: the lease expires early (after at least a fifth of its TTL) or late (within three
  // TTLs).
  unsigned lease_early = 0;
  unsigned lease_late = 0;
};

// Returns a random mix of faults, at rates at which a cluster can still make progress.
EtcdFaults draw_etcd_faults(SimRandom& random);

// The content of an `etcdctl snapshot`, which includes leases.
struct EtcdBackup {
  struct Lease {
    io::Duration ttl{};
    std::set<std::string> keys;
  };
  EtcdState state;
  std::map<meta::LeaseId, Lease> leases;
};

class EtcdModel {
 public:
  explicit EtcdModel(World& world, std::string_view name = "etcd");
  ~EtcdModel();
  EtcdModel(const EtcdModel&) = delete;
  EtcdModel& operator=(const EtcdModel&) = delete;

  // The client's requests pass `link`, if there is one. It must outlive the channels.
  meta::etcd::ChannelFactory channels(std::string client = "", SimLink* link = nullptr);
  SimLink& link() { return link_; }  // All responses and watch events pass it.

  void set_faults(EtcdFaults faults) { faults_ = faults; }
  void next_txn(TxnFate fate) { next_txn_ = fate; }

  // ---- connectivity ---------------------------------------------------------------------------------------------

  // Simulates the loss or the return of the quorum. Without one, calls are refused, streams break and leases do not
  // expire.
  void set_available(bool available);
  // Makes these endpoints refuse connections.
  void set_down_endpoints(std::set<std::string> endpoints);
  // Simulates SIGSTOP: the endpoint accepts calls but processes them only after resume().
  void pause(const std::string& endpoint) { paused_.insert(endpoint); }
  void resume(const std::string& endpoint);
  // Partitions a client from one endpoint, or from all if `endpoint` is empty. Its calls are refused or fail as
  // ambiguous at their deadline, and its streams break after break_after.
  void cut(const std::string& client, const std::string& endpoint = "");
  // Undoes all of the above.
  void heal();
  static constexpr io::Duration break_after = std::chrono::seconds(2);

  // ---- stored state ---------------------------------------------------------------------------------------------

  const EtcdState& state() const { return state_; }
  EtcdBackup save() const;
  // Restores a snapshot into the same cluster. Breaks all streams, drops delayed transactions and restarts each lease's
  // TTL.
  void restore(const EtcdBackup& backup);
  // Discards the last revisions even if they were acknowledged, as when a voter that lost its data forms a quorum (H3).
  void lose_last(std::uint64_t revisions);
  void compact(meta::Revision revision) { state_.compact(revision); }
  // Writes a key without updating `head`, as another application would.
  void put_foreign(const std::string& key, const std::string& value);
  void expire(meta::LeaseId lease) { end_lease(lease); }

  // ---- watch streams --------------------------------------------------------------------------------------------

  void break_watches();
  // The first stream that reaches this revision skips it.
  void lose(meta::Revision revision) { lost_.insert(revision); }
  void repeat_all() { repeat_all_ = true; }  // The next reply starts with events that were already sent.

  io::Duration commit_time{};  // Added to each transaction and each grant of a lease, as by slow disks.

  // Values reported by the status call.
  std::string version = "3.6.9";
  std::map<std::string, std::string> versions;  // Overrides `version` for single endpoints.
  std::uint64_t db_size = 0;
  bool no_space = false;  // The NOSPACE alarm.
  // Returns the number of range reads of the `head` key so far.
  std::uint64_t head_reads() const { return head_reads_; }

 private:
  class ModelChannel;
  class ModelWatch;
  struct GrantedLease {
    io::Duration ttl{};
    io::TimerId timer = 0;
    bool overdue = false;  // The lease expired while there was no quorum.
    std::set<std::string> keys;
  };
  struct Stream;
  struct Route {
    std::string client;
    std::string endpoint;
    SimLink* link = nullptr;  // Of the client.
  };

  const std::string& version_at(const std::string& endpoint) const;
  bool is_down(const Route& route) const { return !available_ || down_endpoints_.contains(route.endpoint); }
  bool is_cut(const Route& route) const {
    return cuts_.contains({route.client, ""}) || cuts_.contains({route.client, route.endpoint});
  }
  bool draw(unsigned per_mille) { return per_mille != 0 && random_.below(1000) < per_mille; }
  io::Duration draw_delay();
  TxnFate draw_fate();

  // Schedules `refuse` or `arrive` after a random delay. On a cut route, possibly neither runs.
  void send_request(const Route& route, std::function<void()> refuse, std::function<void()> arrive);
  template <class T>
  io::Task<Result<T>> call(Route route, io::Duration deadline, std::function<Result<T>()> serve,
                           TxnFate fate = TxnFate::normal);
  template <class T>
  void arrived(const Route& route, const io::Completion<Result<T>>& done, const std::function<Result<T>()>& serve,
               TxnFate fate);

  meta::etcd::Header header() const;
  Result<meta::etcd::RangeReply> range(const meta::etcd::RangeRequest& request, const std::string& endpoint);
  Result<meta::etcd::TxnReply> apply_txn(const meta::etcd::TxnRequest& request);
  Result<meta::LeaseId> grant(meta::LeaseId id, io::Duration ttl);
  Result<io::Duration> keep_alive(meta::LeaseId lease);
  void restart_lease_timer(meta::LeaseId lease);
  void end_lease(meta::LeaseId lease);

  // Watch streams (etcd_streams.cc).
  std::unique_ptr<meta::etcd::Watch> open_stream(Route route, std::string key, std::string end, meta::Revision from);
  void wake_streams();
  void wake(const std::shared_ptr<Stream>& stream);
  void deliver(const std::shared_ptr<Stream>& stream);
  void prepare(Stream& stream);
  void lose_some(std::vector<meta::etcd::Event>& events);
  void lose_one(std::vector<meta::etcd::Event>& events, bool with_head, bool whole);
  void split(Stream& stream, meta::etcd::WatchReply reply);
  void break_stream(Stream& stream);
  void check_routes();

  SimExecutor executor_;
  SimRandom random_;
  SimLink link_;
  EtcdFaults faults_;
  TxnFate next_txn_ = TxnFate::normal;
  EtcdState state_;
  std::uint64_t generation_ = 0;  // Incremented by restore() and lose_last().

  bool available_ = true;
  std::set<std::string> down_endpoints_;
  std::set<std::string> paused_;
  std::vector<std::pair<std::string, std::function<void()>>> held_;  // Requests queued at paused endpoints.
  std::set<std::pair<std::string, std::string>> cuts_;

  std::map<meta::LeaseId, GrantedLease> leases_;
  meta::LeaseId last_lease_ = 0;

  std::vector<std::weak_ptr<Stream>> streams_;
  std::set<meta::Revision> lost_;
  bool repeat_all_ = false;
  std::uint64_t head_reads_ = 0;
};

}  // namespace hansa::sim
