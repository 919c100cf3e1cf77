// LogLoss deletes one log entry, trim point or object of a checkpoint under running nodes, and then acts as an operator
// who follows Hansa's messages. It never permits the loss of an acknowledged write, so the workload's checks apply
// unchanged.
//
// It keeps within the limits that docs/design/commit-log.md states: the item is older than Timings::look_ahead_after,
// and the last entry is deleted only when every node has applied it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "sim/bucket_cluster.h"

namespace hansa::sim {

class LogLoss {
 public:
  LogLoss(World& world, BucketCluster& cluster) : world_(world), cluster_(cluster), random_(world.random("log loss")) {}

  // Both return false if there is no suitable item now. Do not call any method from one of the world's events.
  bool delete_old_item();
  bool delete_last_entry();
  // Lets the nodes or the operator repair the log, and returns what is wrong. REQUIRES: all other faults have ended.
  std::vector<std::string> follow_messages();

 private:
  std::vector<std::string> keys_under(BucketModel& service, const std::string& directory) const;
  std::optional<meta::log::LogStatus> status_of(std::size_t member) const;
  bool run_command(std::size_t member, const std::string& verb);
  bool is_writable();
  std::vector<std::string> restore();

  World& world_;
  BucketCluster& cluster_;
  SimRandom random_;
  SimExecutor executor_{world_, "operator"};
};

}  // namespace hansa::sim
