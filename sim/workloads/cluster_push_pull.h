// ClusterPushPull runs ClusterClients on a cluster with its own disks. Meanwhile members crash and restart, disks fail,
// fill up or corrupt data, the network is partitioned, clocks jump and etcd misbehaves. One member may join late, be
// drained, stay down for a long time, or lose its disk or have it rolled back. Rollouts may fill the members' links.
//
// In addition to the checks of the clients, the workload checks the following (see docs/design/promises.md):
// - A push has two replicas when it is acknowledged, and all content has two when a drain finishes (P1, P5).
// - A watermark never covers a blob that its disk lacks (P1, P5).
// - Every view equals etcd's records, and every member is ready, has no alarm and recognises its disk.
// - If full links are the only fault, no pull fails and no member is taken for dead (docs/design/rollouts.md).
//
// Restores of etcd and voters that lose data are not injected, because they necessarily lose acknowledged writes; see
// oracle_run.h.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/ports/disk_tree.h"
#include "sim/sim_cluster.h"
#include "sim/workloads/cluster_clients.h"

namespace hansa::sim {

struct ClusterPushPullOptions {
  std::size_t clients = 4;
  std::size_t operations = 14;  // Per client.
  bool crashes = true;
  bool disk_faults = true;
  bool corruption = true;
  bool churn = true;  // Members join late, are lost, rolled back, drained or absent.
  bool partitions = true;
  bool etcd_faults = true;
  bool full_links = false;
};

class ClusterPushPull : public ClusterClients {
 public:
  // REQUIRES: `cluster` is not started, and its GC grace period is at least `grace`.
  ClusterPushPull(World& world, SimCluster& cluster, io::Duration grace, ClusterPushPullOptions options = {});

  // Starts the cluster, runs the workload, heals all faults and runs the checks.
  void run_all();

  std::uint64_t rollout_pulls() const { return rollout_pulls_; }
  std::uint64_t redirects() const { return redirects_; }  // Of the blobs of those pulls.

 protected:
  bool lacks_copies(const oci::Digest& digest) override { return cluster_.replica_count(digest) == 1; }
  void check_durable(Client& client, const oci::Digest& digest, io::Duration began, bool was_short) override;

  // cluster_faults.cc
  virtual void inject_faults();
  void inject_member_faults();
  io::Duration longest_pause() const;
  void inject_disk_faults();
  void slow_down_one_member(SimRandom& random);
  void heal_disk(std::size_t member);
  void inject_network_faults();
  void inject_etcd_faults();
  virtual void heal_all();
  void wait_until_drained();
  bool wait_for_recovery();
  // cluster_churn.cc
  enum class Churn : std::uint8_t { none, lost, rolled_back, drained, away, joining };
  void inject_churn();
  void lose_machine(std::size_t member);
  void roll_back_member(std::size_t member);
  void switch_off(std::size_t member);
  bool was_rolled_back(std::size_t member) const;
  bool is_absent(std::size_t member) const {
    return churned_ == member && (churn_ == Churn::away || (churn_ == Churn::joining && !joined_));
  }
  void extend_absence();
  void corrupt_blob(std::size_t member);
  io::Task<void> operate(Client& client);
  virtual io::Task<void> change_settings(Client&) { co_return; }  // Runs in each round of the operator.
  io::Task<bool> run_operator_command(Client& client, std::string verb, std::string id);
  bool has_left(const std::string& id);
  bool replace_drained();
  // cluster_rollouts.cc
  bool has_only_full_links() const;
  io::Task<void> run_rollouts();
  io::Duration fill_links();  // Returns the time at which they are free again.
  io::Task<void> pull_until(Client& worker, std::string tag, Image image, io::Duration end);
  io::Task<void> pull_blob(Client& worker, std::size_t member, oci::Digest digest);
  void report_failed_pull(const std::string& what, const Error& error);
  io::Task<void> watch_liveness();  // REQUIRES: has_only_full_links()
  // cluster_checks.cc
  virtual void check_all();
  void check_collected();
  void check_health();
  std::optional<catalog::Snapshot> newest_view();
  std::set<oci::Digest> ever_pushed() const;
  bool is_present(catalog::Snapshot& view, const oci::Digest& digest) const;
  void check_replicas_without(std::size_t member);
  void check_watermarks(bool final_check);
  void check_watermarks_in(catalog::Snapshot& view, bool final_check);

  SimCluster& cluster_;
  const ClusterPushPullOptions options_;
  // One random stream per kind of fault, so that disabling one kind does not change the others.
  SimRandom member_random_;
  SimRandom churn_random_;
  SimRandom disk_random_;
  SimRandom network_random_;
  SimRandom etcd_random_;
  SimRandom process_random_;
  SimRandom message_random_;
  SimRandom link_random_;
  const Churn churn_;
  std::optional<std::size_t> churned_;  // The affected member, once chosen.
  std::unique_ptr<SimTree> image_;      // A disk snapshot of churned_.
  std::deque<std::string> to_forget_;   // Members that the operator will forget.
  std::string to_drain_;                // The member that the operator will drain.
  std::set<oci::Digest> corrupted_;     // Blobs with a corrupted replica.
  bool joined_ = false;                 // Whether the late member has joined.
  bool working_ = true;                 // Whether clients are still running.
  std::uint64_t losses_ = 0;            // Lost or rolled-back disks.
  io::Duration loss_at_{};              // When the last loss happened.
  std::uint64_t rollout_pulls_ = 0;
  std::uint64_t redirects_ = 0;
};

}  // namespace hansa::sim
