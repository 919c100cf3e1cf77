// OracleRun runs an OracleClient on a cluster with its own disks while members crash or pause, clocks drift, the
// network is partitioned and etcd misbehaves.
//
// In half of the runs, etcd is restored from an old or a very recent backup. The reference is rolled back with it, and
// all later responses must reflect the restored state. Independently, half of the runs start clones, which are second
// processes with a member's identity. A clone must not affect any response.
#pragma once

#include <set>

#include "sim/sim_cluster.h"
#include "sim/workloads/oracle_client.h"

namespace hansa::sim {

struct OracleOptions {
  std::size_t operations = 100;
  bool crashes = true;
  bool partitions = true;
  bool etcd_faults = true;
  bool restores = true;  // Restores of etcd.
  bool clones = true;    // Clones of members.
};

class OracleRun final : public OracleClient {
 public:
  // REQUIRES: `cluster` is not started.
  OracleRun(World& world, SimCluster& cluster, OracleOptions options = {});

  // Starts the cluster, runs the requests, heals all faults and then compares all content through every member.
  void run_all();

 private:
  io::Task<void> before_operation(std::size_t number) override;
  bool may_ask_for_upload(std::size_t member, const oci::Digest& digest) override;
  void inject_faults();
  void inject_pauses();
  void heal_all();

  // oracle_disasters.cc
  void back_up();
  void restore_etcd();
  void inject_clone_faults();
  void remove_clones();
  void restart_displaced();
  void check_clone(std::size_t member);
  void check_members();

  SimCluster& cluster_;
  const OracleOptions options_;
  SimRandom faults_;
  SimRandom disasters_;
  SimRandom pauses_ = world_.random("pauses");
  const bool restored_;
  const bool cloned_;
  std::size_t backup_at_ = 0;   // Requests before the backup.
  std::size_t restore_at_ = 0;  // Requests before the restore.
  EtcdBackup backup_;
  ReferenceRegistry backed_up_;            // The reference at the time of the backup.
  std::set<std::size_t> saw_lost_writes_;  // Members that saw writes lost by the restore and have not restarted since.
};

}  // namespace hansa::sim
