// SimNode runs a single node::Node, the same class that the server runs, on a simulated machine (executor, clock and
// disk). The node can be stopped, killed and restarted on the same disk.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <memory>
#include <string>

#include "host/node/node.h"
#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/world.h"
#include "sim/sim_log.h"

namespace hansa::sim {

class SimNode {
 public:
  // If `verbose` is set, the node logs to standard error.
  SimNode(World& world, std::string name, node::Options options, bool verbose = false);
  ~SimNode();

  // Starts the node. Returns the error of Node::start() if it fails.
  Result<void> start();
  // Stops the node cleanly.
  void stop();
  // Stops the node abruptly. Loss::unsynced is a power failure, which loses or tears unsynced data. Loss::nothing is
  // kill -9, which keeps all written data. Running tasks, including `clients`, end without any effect on the disk.
  // Callers must ignore the results of those tasks; see incarnation().
  void kill(Loss loss, io::TaskScope& clients);

  bool running() const { return node_ != nullptr; }
  registry::Registry& registry() { return node_->registry(); }
  node::Node& node() { return *node_; }
  SimExecutor& executor() { return executor_; }
  SimDisk& disk() { return disk_; }
  SimClock& clock() { return clock_; }
  Logger& log() { return log_; }
  // Increases whenever the node stops. If it changed during a request, a real client would not have seen the response.
  std::uint64_t incarnation() const { return incarnation_; }

 private:
  World& world_;
  SimExecutor executor_;
  SimClock clock_;
  SimDisk disk_;
  SimRandom random_;
  SimLog log_;
  node::Options options_;
  std::unique_ptr<node::Node> node_;
  std::uint64_t incarnation_ = 0;
};

}  // namespace hansa::sim
