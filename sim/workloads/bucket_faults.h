// BucketFaultInjector injects the faults of the bucket workloads: crashes with and without the loss of the disk, pauses
// that outlast leases and the trimming of the log, clock changes, disk errors, partitions, every fault of
// BucketModel, and the deletion of one item of the log. None of them permits the loss of an acknowledged write.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/bucket_cluster.h"
#include "sim/workloads/log_loss.h"

namespace hansa::sim {

struct BucketFaultKinds {
  bool crashes = true;  // Includes pauses and clock changes.
  bool disks = true;
  bool network = true;
  bool bucket = true;  // Includes the deletion of an item of the log.
};

class BucketFaultInjector {
 public:
  // Adds each stop or crash of a member to `crashes`.
  BucketFaultInjector(World& world, BucketCluster& cluster, BucketFaultKinds kinds, std::uint64_t& crashes);

  // Changes the current faults. Do not call any method from one of the world's events.
  void inject();
  // Ends all faults and starts all members. Returns what is wrong if they do not all become healthy with equal views.
  std::vector<std::string> recover();
  // Kills all members, wipes their disks and starts the first `count`. Returns what is wrong if they do not start.
  std::vector<std::string> replace_all(std::size_t count);

 private:
  void inject_crashes();
  void inject_pauses();
  void pause_across_trim();
  void lose_log_item();
  void inject_disk_faults();
  void inject_network_faults();
  void inject_bucket_faults();
  void end_service_faults();
  void kill_and_wipe_all();
  std::vector<std::string> await_members();

  World& world_;
  BucketCluster& cluster_;
  const BucketFaultKinds kinds_;
  std::uint64_t& crashes_;
  // One random stream per kind of fault, so that disabling one kind does not change the others.
  SimRandom heal_random_;
  SimRandom member_random_;
  SimRandom disk_random_;
  SimRandom network_random_;
  SimRandom bucket_random_;
  SimRandom loss_random_;
  LogLoss loss_;
  bool paused_across_trim_ = false;
  bool lost_log_item_ = false;
  std::vector<std::string> loss_problems_;
};

}  // namespace hansa::sim
