// ManagedEtcd supervises the etcd cluster that Hansa runs for its own metadata. On every node it keeps the local voter
// running, or registers the node as a candidate if it has no voter. On the node that leads the task "etcd" it also
// executes the steps of the planner (plan.h). It frees space in etcd with a SpaceReclaimer.
//
// etcd is never started under an existing member id if its data is missing or belongs to another disk or cluster (H3).
// The node registers as a new voter instead. It retires its data and does so too if the cluster has removed its voter,
// if its etcd runs but does not follow the others (see stuck_voter()), or if its disk was restored from an old copy
// (see stale_data_check.h, voter_survey.h and EtcdProcess::lost_raft_entries()). The data is moved aside only once a
// quorum has granted the new registration. The only voter of a cluster keeps its data even if the disk nonce has
// changed, because no other voter could grant one.
//
// etcd keeps running when Hansa stops. A machine whose address has changed remains the same voter: its etcd is
// restarted and the membership is updated.
//
// Thread safety: use it on the node's executor unless a method states otherwise. The objects in Ports must outlive it.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/io/scope.h"
#include "base/log.h"
#include "base/mutex.h"
#include "catalog/catalog.h"
#include "catalog/jobs/task_leader.h"
#include "cluster/managed_etcd/leadership.h"
#include "cluster/managed_etcd/plan.h"
#include "cluster/managed_etcd/process.h"
#include "cluster/managed_etcd/stale_data_check.h"
#include "cluster/managed_etcd/voter_timers.h"
#include "cluster/status/answers.h"
#include "store/meta/etcd/channel.h"

namespace hansa::managed_etcd {

// The key under which a node publishes its configured number of voters in its node record.
inline constexpr std::string_view voters_rule = "cluster.metadata.managed.voters";
inline constexpr std::size_t max_voters = 7;
// The time between checks of the local voter and of the cluster.
inline constexpr io::Duration supervisor_interval = std::chrono::milliseconds(500);
inline constexpr io::Duration change_deadline = std::chrono::seconds(5);  // The deadline of an etcd membership change.
// A slower fsync at startup causes a warning.
inline constexpr io::Duration slow_fsync = std::chrono::milliseconds(10);

struct SupervisorOptions {
  EtcdSettings etcd;
  std::string node;     // This node's id.
  std::string disk;     // The nonce of its disk, as disk.json had it before this start.
  std::string cluster;  // The nonce of the cluster.
  std::string prefix;   // The prefix of all Hansa keys.
  std::size_t voters = 3;
  std::vector<std::string> endpoints;  // The last known client URLs of the voters.
  io::Duration snapshot_interval{};    // 0 disables periodic snapshots.
  std::string snapshot_directory;
  // Fails if the snapshot disk lacks space for `bytes` more. If null, space is not checked. Called from any thread.
  std::function<Result<void>(std::uint64_t bytes)> check_space = nullptr;
  // Called before etcd is started on existing data, so that it finds space. Optional. Called from any thread.
  std::function<void()> before_restart = nullptr;
};

struct VoterCount {
  std::size_t wanted = 0;
  std::size_t present = 0;
  std::size_t responding = 0;
  std::vector<std::string> nodes = {};  // Those of the present voters.
};

// Returns when the newest complete periodic snapshot in `directory` was taken, or nullopt if there is none. Blocks.
std::optional<io::WallTime> newest_snapshot(io::Disk& disk, const std::string& directory);

class ManagedEtcd {
 public:
  struct Ports {
    io::Disk& disk;
    io::Clock& clock;
    Logger& log;
    meta::etcd::MaintenanceFactory maintenance;
    meta::etcd::ChannelFactory channels;
  };
  ManagedEtcd(Ports ports, SupervisorOptions options);

  // Returns true if open() would start etcd with existing data, in which case check_stale_data() must run first.
  // Blocks.
  Result<bool> needs_stale_data_check();
  // Runs the check of stale_data_check.h. Retires the data if it is an old copy. Fails with
  // ErrorCode::conflict if another process is alive as this node.
  io::Task<Result<void>> check_stale_data(LocalIdentity own);
  // Adopts the running etcd, or starts etcd if this node owns the data. If other voters are known, a failed start is
  // not an error and is retried later. Fails with ErrorCode::unsupported, and leaves a running etcd alone, if the
  // configured etcd has a version that may not run on this node's data. Blocks.
  Result<void> open();
  // Restarts etcd as needed during node startup, which may be waiting for this etcd. Close `scope` before calling
  // run().
  void supervise_during_startup(io::TaskScope& scope) {
    scope.spawn("etcd", start_loop());
    scope.spawn("etcd space", reclaim_loop(nullptr));
  }
  // Sets the disk nonce that this start chose, so that etcd data from an old copy of the disk no longer counts as this
  // node's. Call it before run().
  void set_disk(std::string disk) { options_.disk = std::move(disk); }
  // Returns the endpoints for the metadata store, with this machine's first.
  std::vector<meta::etcd::ChannelSettings> endpoints() const;
  // Returns the last known client URLs of the voters.
  std::vector<std::string> known_urls() const;

  // Receives the current endpoints after each poll. Voters change over time, and a store that knew only the initial
  // ones would fail when the last of them left.
  using EndpointsListener = std::function<void(std::vector<meta::etcd::ChannelSettings>)>;
  // Returns the endpoints whose data differs from that of the majority. It is called only while the alarm is raised.
  using DivergedEndpoints = std::function<std::vector<std::string>()>;
  // Starts supervision. Call it after the node has registered.
  void run(io::TaskScope& scope, meta::MetadataStore& store, catalog::Catalog& catalog, EndpointsListener listener,
           DivergedEndpoints diverged = nullptr);
  // Releases the leadership, which refers to the node's store and catalog. Call it at shutdown, after the loops have
  // ended.
  void detach() { task_.reset(); }
  // Makes new channels use this machine's renewed certificate. May be called from any thread.
  void renew_channels() { ++certificate_generation_; }
  // Returns the result of the latest poll for the cluster status. No field is set before the first poll.
  answers::Voters describe_voters() const;
  // Counts the voters of the latest poll, without learners. Returns nullopt before the first poll.
  std::optional<VoterCount> voter_count() const;
  // Returns a description of each problem with the voters.
  std::vector<std::string> degraded() const;
  // Returns the nodes whose voters are needed for a quorum.
  std::set<std::string> needed() const;
  // Returns whether this node does its part in etcd, as of the latest poll.
  VoterDuty duty() const;

 private:
  struct LocalVoter {  // The state of the local etcd process and its files.
    bool running = false;
    bool ours = false;     // Whether there is data and it belongs to this disk and cluster.
    bool joining = false;  // Whether etcd is running but has no data yet.
    std::optional<EtcdMarker> marker;
  };
  io::Duration stretched(io::Duration base) const { return catalog_ != nullptr ? catalog_->stretched(base) : base; }
  Result<LocalVoter> inspect();
  Result<bool> owns_data();
  Result<bool> owns_marker();
  bool knows_only_itself() const;
  Result<bool> adopt_data_if_only_voter();
  Result<void> restart_etcd();
  Result<void> probe_and_start();
  meta::etcd::ChannelSettings settings_of(const std::string& url) const;
  io::Task<void> start_loop();
  io::Task<void> local_voter_loop();
  io::Task<Result<void>> reconcile_local_voter();
  io::Task<Result<void>> restart_or_retire(EtcdMarker marker);
  io::Task<Result<bool>> stays_only_voter();
  io::Task<Result<bool>> was_removed(EtcdMarker marker);
  io::Task<Result<void>> update_peer_url(EtcdMarker marker, std::optional<RegistrationEntry> registration);
  io::Task<Result<void>> request_registration(const std::optional<RegistrationEntry>& registration);
  io::Task<Result<void>> join_as_learner(RegistrationEntry registration);
  io::Task<Result<void>> verify_learner(RegistrationEntry registration);
  io::Task<Result<void>> put_registration(std::string node, VoterRegistration record, catalog::Revision mod);
  io::Task<void> lead_loop();
  io::Task<Result<bool>> lead_once();
  VoterStep due_step() const;
  io::Task<Result<void>> poll_voters();
  void update_endpoints(const meta::etcd::MembersReply& reply);
  io::Task<Result<void>> execute(VoterStep step);
  io::Task<void> reclaim_loop(meta::MetadataStore* store);  // `store` is null during startup.
  io::Task<Result<meta::etcd::MembersReply>> members();
  Result<std::shared_ptr<meta::etcd::MaintenanceChannel>> maintenance(const meta::etcd::ChannelSettings& settings);
  io::Task<void> snapshot_loop();
  io::Task<Result<void>> snapshot_once();

  Ports ports_;
  SupervisorOptions options_;
  EtcdProcess process_;
  catalog::Catalog* catalog_ = nullptr;
  std::unique_ptr<jobs::TaskLeader> task_;
  EndpointsListener endpoints_listener_;
  DivergedEndpoints diverged_;
  // Cached channels to the known voters, which save a TLS handshake per poll.
  std::vector<std::pair<meta::etcd::ChannelSettings, std::shared_ptr<meta::etcd::MaintenanceChannel>>> channels_;
  std::shared_ptr<meta::etcd::MaintenanceChannel> last_responder_;  // The channel that last returned the member list.
  std::atomic<std::uint64_t> certificate_generation_ = 0;
  std::map<std::string, io::MonotonicTime> dead_since_;  // By node id.
  VoterTimers timers_;
  LeaderMover mover_;
  std::atomic<bool> process_running_ = false;  // At the last inspection.
  bool peer_url_checked_ = false;
  std::optional<std::uint64_t> stuck_member_;  // See stuck_voter(). As of the latest poll.
  std::string last_error_;  // The error of the last round, so that a repeated error is logged only once.
  mutable Mutex mutex_;
  std::vector<std::string> known_urls_ HANSA_GUARDED_BY(mutex_);
  ClusterState cluster_ HANSA_GUARDED_BY(mutex_);
  bool polled_ HANSA_GUARDED_BY(mutex_) = false;
};

}  // namespace hansa::managed_etcd
