// The implementation of etcd::Store. Private to this module. The methods are defined in store.cc (commits and the
// public interface) and in the files named in the class below.
#pragma once

#include <atomic>
#include <map>
#include <optional>

#include "base/io/rate_limiter.h"
#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/io/wakeup.h"
#include "base/mutex.h"
#include "store/meta/etcd/alarm.h"
#include "store/meta/etcd/commit_batcher.h"
#include "store/meta/etcd/endpoints.h"
#include "store/meta/etcd/latency_monitor.h"
#include "store/meta/etcd/packed_values.h"
#include "store/meta/etcd/rules.h"
#include "store/meta/etcd/space_guard.h"
#include "store/meta/etcd/store.h"
#include "store/meta/etcd/writers.h"
#include "store/meta/feed.h"
#include "store/meta/replica/barrier_queue.h"
#include "store/meta/replica/feed_thread.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::meta::etcd {

// Returns the error for reads while the view is being loaded.
Error view_loading_error();
// Returns a transaction that reads `head` through the Raft log and changes nothing.
TxnRequest head_read_via_log(const std::string& prefix);

// Tracks the position of the view and lets tasks wait for it to advance.
//
// Thread safety: all methods are thread-safe. Waiters never resume inside a call.
class ViewProgress {
 public:
  struct State {
    Revision revision = 0;
    HeadPosition head;
    bool loading = true;
    std::uint64_t loads = 0;  // The number of reloads started. Maintained by set().
  };
  State state() const;
  void set(State state);  // Wakes the waiters whose target has been reached.
  // Fails all current waiters.
  void fail(const Error& error);

  // Wait until the view has applied the given version of `head` or the given revision, and return the view's revision.
  io::Task<Result<Revision>> wait_version(std::uint64_t version);
  io::Task<Result<Revision>> wait_revision(Revision revision);

 private:
  using Done = io::Completion<Result<Revision>>;
  io::Task<Result<Revision>> wait(std::multimap<std::uint64_t, Done>* queue, std::uint64_t target, bool version);
  mutable Mutex mutex_;
  State state_ HANSA_GUARDED_BY(mutex_);
  std::multimap<std::uint64_t, Done> versions_ HANSA_GUARDED_BY(mutex_);
  std::multimap<std::uint64_t, Done> revisions_ HANSA_GUARDED_BY(mutex_);
};

class EtcdStore final : public Store {
 public:
  EtcdStore(io::Disk& disk, io::Clock& clock, io::Random& random, Logger& log, io::Executor& executor,
            ChannelFactory channels, StoreOptions options, std::unique_ptr<sqlite::Replica> replica);
  ~EtcdStore() override;
  Result<void> start();

  Result<std::unique_ptr<Snapshot>> snapshot() override;
  io::Task<Result<BarrierResult>> barrier() override;
  io::Task<Result<CommitOutcome>> commit(Commit commit) override;
  Result<std::unique_ptr<Subscription>> follow(Revision from, std::function<void(const ChangeSet&)> listener) override;
  io::Task<Result<std::unique_ptr<Lease>>> lease(io::Duration ttl) override;
  io::Duration stretched(io::Duration base) const override {
    return latency_.is_undecided() ? base + max_wait_for_latency : endpoints_.stretched(base);
  }

  io::Task<Result<void>> ready() override;
  Result<std::unique_ptr<sqlite::ReadTransaction>> read() override;
  StoreHealth health() const override;
  Result<ViewSums> sums(const sqlite::SumRange& range) override;
  Result<void> copy_view(const std::string& path) override { return replica_->copy_to(path); }
  void resync(std::string_view why) override;
  io::Task<Result<void>> clear_alarm() override { return alarms_.clear(*this); }
  void set_endpoints(std::vector<ChannelSettings> endpoints) override;
  bool resume_view(Revision revision) override;
  io::Task<void> close() override;

 private:
  friend class EtcdLease;
  struct Round {  // The barriers that share one read of `head`.
    BarrierQueue::Ticket first = 0;
    BarrierQueue::Ticket last = 0;
  };
  struct HeadRead {
    std::uint64_t version = 0;
    std::string operation;
    Revision revision = 0;  // etcd's revision at the time of the read.
  };

  std::string key(std::string_view name) const { return options_.prefix + std::string(name); }
  template <class Change>
  void update_health(Change change) {  // Calls `change(health_)` with the lock held.
    const MutexLock guard(health_mutex_);
    change(health_);
  }
  void set_reachable(bool reachable);
  void wake_probe();  // Starts the next probe early, after a request got no response.
  // Returns success if etcd is reachable, an error if requests should fail immediately, and nullopt if the caller
  // should wait for the probe.
  std::optional<Result<void>> known_availability() const;
  // Like known_availability(), but waits up to `fast_fail` for the probe.
  io::Task<Result<void>> wait_until_available();

  // probe.cc
  struct ProbeAll {
    std::shared_ptr<Channel> found;
    StatusReply status;  // The status of `found`.
    std::optional<Error> last;
  };
  io::Task<void> probe_loop();
  io::Task<Result<void>> probe();
  io::Task<void> probe_into(std::shared_ptr<Channel> channel, ProbeAll* all, io::TaskScope* scope);
  io::Task<Result<StatusReply>> probe_at(std::shared_ptr<Channel> channel);
  void record_status(const StatusReply& status);  // Records the status of the current endpoint.
  io::Task<Result<void>> wait_for_next_probe(bool healthy);

  // barrier.cc
  io::Task<void> barrier_loop();
  // Returns the newest ticket at the time when etcd responded.
  io::Task<BarrierQueue::Ticket> barrier_round(Round round);
  void complete_round(const Round& round, io::BootTime began, Revision revision);
  io::Task<void> wait_for_view(HeadRead head, Round round, io::BootTime began);
  io::Task<void> linger(BarrierQueue::Ticket newest, std::size_t answered);
  io::Task<void> expire_loop();
  io::Task<Result<void>> wait_for_waiters(BarrierQueue::Ticket after);  // Fails only if cancelled.
  io::Task<Result<HeadRead>> read_head();
  io::Task<Result<HeadRead>> read_head_at(Channel& channel, io::Duration deadline);
  void check_for_rollback(const ViewProgress::State& before, const HeadRead& head);
  // Discards the view and raises the alarm after etcd was rolled back. Call only on the executor.
  void handle_rollback();
  void raise_rewound(std::string_view message);

  // follower.cc
  io::Task<void> follow_loop();
  io::Task<Result<void>> follow_once();
  io::Task<Result<void>> verify_history(sqlite::ReplicaPosition position);
  io::Task<Result<HeadPosition>> head_at(Revision revision);
  Result<Revision> replica_mod(std::string_view name);
  void handle_lost_event(Revision revision);
  io::Task<Result<void>> watch_events(sqlite::ReplicaPosition position);
  io::Task<Result<void>> apply(std::vector<ChangeSet> sets);
  io::Task<Result<void>> load();
  void remember_replaced_view();
  io::Task<Result<void>> verify_replaced_view();
  struct Loaded {
    Revision revision = 0;
    std::string origin;
  };
  io::Task<Result<Loaded>> load_from_etcd();
  io::Task<Result<Loaded>> load_from_peer();
  Result<Loaded> load_copy(const std::string& path);
  void interrupt();                        // Cancels the current watch. Call only on the executor.
  void interrupt_older(io::Duration age);  // Cancels the current watch if it is at least `age` old.
  void watch_current_endpoint() {          // Call only on the executor. A load has no watch, and must not start again.
    if (watched_ != endpoints_.current() && !progress_.state().loading) interrupt();
  }
  void publish_position();
  Result<void> observe_view();  // Updates alarms_ and writer_ from records that no watch has delivered.
  Revision mod_in_view(const std::string& key);

  // divergence.cc
  io::Task<void> divergence_loop();
  enum class Comparison : std::uint8_t { equal, different, too_few_responses };
  io::Task<Result<Comparison>> compare_endpoints(bool with_writers);

  // lease_expiry.cc
  io::Task<void> lease_expiry_loop();
  io::Task<Result<std::map<std::string, Revision>>> find_expired_keys();

  // store.cc and lease.cc
  io::Task<Result<CommitOutcome>> send(Commit commit);
  io::Task<Result<CommitOutcome>> handle_missed_commit(OwnWriter::State writer, Revision revision);
  // Returns true if etcd, at `revision` or later, lacks a commit that `known` shows.
  io::Task<Result<bool>> has_lost(Writers known, Revision revision);
  io::Task<void> delete_surplus_writers();
  void end_lease(LeaseId lease);

  io::Disk& disk_;
  io::Clock& clock_;
  io::Random& random_;
  Logger& log_;
  io::Executor& executor_;
  StoreOptions options_;
  std::unique_ptr<sqlite::Replica> replica_;
  Endpoints endpoints_;
  LatencyMonitor latency_;
  ViewProgress progress_;
  std::shared_ptr<Feed> feed_;
  FeedThread feed_thread_;
  Alarms alarms_;
  LostChanges lost_changes_{disk_, clock_, log_, options_.view.path, options_.describe_difference};
  OwnWriter writer_;
  CommitBatcher commits_;
  SpaceGuard space_;

  mutable Mutex health_mutex_;
  StoreHealth health_ HANSA_GUARDED_BY(health_mutex_);  // Without the alarm and the space.
  std::optional<io::BootTime> unreachable_since_ HANSA_GUARDED_BY(health_mutex_);
  bool probe_requested_ HANSA_GUARDED_BY(health_mutex_) = false;
  bool compared_ HANSA_GUARDED_BY(health_mutex_) = false;  // The endpoints have been compared at least once.
  io::Condition health_changed_{health_mutex_, "the metadata store"};  // For `reachable` and the two flags.
  io::Wakeup compare_now_;
  // Set if etcd cannot be used at all, because it is too old or rejects the credentials.
  std::optional<Error> refusal_ HANSA_GUARDED_BY(health_mutex_);
  io::LogRateLimiter write_error_log_;  // Used only on the executor.

  BarrierQueue waiting_;
  std::uint64_t answered_rounds_ = 0;            // Used only on the executor.
  std::atomic<std::size_t> awaiting_probe_ = 0;  // The number of barriers that wait for the probe.
  bool expiring_ = false;                        // expire_loop() is running. Used only on the executor.
  std::atomic<bool> by_log_ = true;
  bool warned_about_version_ = false;
  std::atomic<std::uint64_t> cluster_ = 0;

  std::atomic<bool> must_load_ = false;
  std::atomic<bool> must_discard_ = false;
  struct ReplacedView {
    HeadPosition head;
    Revision head_revision = 0;  // It is 0 if the view could not be read.
    Revision revision = 0;
    Writers writers;
  };
  std::optional<ReplacedView> replaced_;          // Set while a load replaces a view that had a commit.
  std::atomic<std::uint64_t> resyncs_asked_ = 0;  // A resync requested during a load needs another load.
  bool ask_peers_ = false;                        // The view is merely too old, so the next load may use a peer's copy.
  bool asked_peers_ = false;                      // Peers have been asked since the last watch reply.
  io::TaskContext* following_ = nullptr;          // The context of the current watch. Used only on the executor.
  io::BootTime following_since_;
  std::shared_ptr<Channel> watch_channel_;
  std::shared_ptr<Channel> watched_;  // The endpoint that was current when the watch was opened.
  HeadPosition applied_head_;         // The last head passed to the view.
  RecentHeads heads_;                 // Used only on the executor.
  bool discarded_ = false;            // The view was discarded, and listeners have not been notified yet.

  std::atomic<bool> closed_ = false;
  std::atomic<int> revoking_ = 0;  // The number of lease revocations in progress.
  io::TaskScope scope_;
};

}  // namespace hansa::meta::etcd
