// SimCluster runs a cluster in one World. Each member is a complete node::Node on its own simulated machine (executor,
// clocks and disk). All members share one network and one etcd model.
//
//   SimCluster cluster(world, {.nodes = 3});
//   for (std::size_t i = 0; i < cluster.size(); ++i) cluster.start(i);
//   cluster.wait_until_ready(1min);
//   cluster.kill(1, Loss::unsynced); cluster.cut(0, 2); cluster.cut_from_etcd(0); cluster.heal();
//   auto got = co_await cluster.call<Result<...>>(0, [](registry::Registry& r) { return r.get_manifest(...); });
//
// A node that fails to start is retried after a second, as a service manager would do. stop() and kill() run the world,
// so the other members make progress meanwhile. Do not call start(), stop() or kill() from one of the world's events.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "io/wait.h"
#include "node/node.h"
#include "oci/digest.h"
#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/etcd_model.h"
#include "sim/ports/network.h"
#include "sim/ports/world.h"
#include "sim/sim_log.h"
#include "sim/workloads/mixed_versions.h"

namespace hansa::sim {

struct SimClusterOptions {
  std::size_t nodes = 3;
  node::Options node = {};  // For every member. `root` and `cluster` are overwritten.
  bool verbose = false;     // Log to standard error.
  // Simulates upgrades and downgrades: each start randomly runs this version or a newer one
  // (workloads/mixed_versions.h).
  bool mixed_versions = false;
};

class SimCluster {
 public:
  SimCluster(World& world, SimClusterOptions options);
  ~SimCluster();
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  std::size_t size() const { return machines_.size(); }
  EtcdModel& etcd() { return etcd_; }
  SimNetwork& network() { return network_; }
  const MixedVersions& versions() const { return versions_; }
  SimDisk& disk(std::size_t i) { return machines_[i].disk; }
  SimClock& clock(std::size_t i) { return machines_[i].clock; }
  SimExecutor& executor(std::size_t i) { return machines_[i].executor; }
  Logger& log(std::size_t i) { return machines_[i].log; }

  // Starts the member's process. The member becomes ready once its node has started. REQUIRES: not running.
  void start(std::size_t i);
  void start_all();  // Skips members that are running.
  // Stops the member cleanly. Its pending client requests get no response.
  void stop(std::size_t i);
  // Stops the member abruptly. Loss::unsynced is a power failure, which loses or tears unsynced data. Loss::nothing is
  // kill -9, which keeps all written data. Requests already sent to etcd may still be applied; the process has no other
  // effect.
  void kill(std::size_t i, Loss loss);

  // Replaces the machine with one that has a new node id and an empty disk, without starting it. REQUIRES: not running.
  void replace(std::size_t i);
  // Rolls the disk back to a snapshot from SimDisk::image(). REQUIRES: not running.
  void roll_back_disk(std::size_t i, std::unique_ptr<SimTree> image);
  const io::NodeId& id(std::size_t i) const { return machines_[i].id; }

  // Copies a member's disk and starts a second process with the same identity on the copy. The clone reaches etcd, but
  // no member reaches the clone. It retries a failed start like any member. REQUIRES: !has_clone().
  void start_clone(std::size_t i);
  void end_clone();  // Kills the clone and discards its machine.
  bool has_clone() const { return clone_ != nullptr; }
  bool clone_ready() const { return clone_ && clone_->process->node; }
  const std::string& clone_error() const { return clone_->process->start_error; }  // REQUIRES: has_clone()

  bool running(std::size_t i) const { return machines_[i].process != nullptr; }
  bool ready(std::size_t i) const { return node(i) != nullptr; }
  // Returns null until the member is ready.
  node::Node* node(std::size_t i) const;
  // Returns the error of the running process's last start attempt, or an empty string.
  std::string start_error(std::size_t i) const;
  // Returns the disk nonce in the member's node record according to its own view, or an empty string if it is not
  // ready.
  std::string registered_disk(std::size_t i) const;
  // Returns the nonce that the disk got when it was initialised.
  const std::string& initial_disk(std::size_t i) const { return machines_[i].initial_disk; }
  // Returns the index of the member with this node id, if any.
  std::optional<std::size_t> index_of(std::string_view id) const;
  // Returns the path of a blob's file on any member's disk.
  static std::string file_of(const oci::Digest& digest);
  bool has_file(std::size_t i, const oci::Digest& digest);
  std::size_t replica_count(const oci::Digest& digest);  // Counts the disks that have the blob's file.
  bool wait_until_ready(io::Duration limit);             // Waits for all running members.
  // Also waits until every view shows all running members alive and in the layout, so that a push through any of them
  // is replicated.
  bool wait_until_joined(io::Duration limit);

  // ---- network faults -------------------------------------------------------------------------------------------

  // Silently drops messages in one direction.
  void lose(std::size_t from, std::size_t to) { network_.lose(machines_[from].id, machines_[to].id); }
  void cut(std::size_t i, std::size_t j) { network_.cut(machines_[i].id, machines_[j].id); }
  // Cuts the member off from all etcd endpoints, or from one (0 to 2). The cut persists across restarts.
  void cut_from_etcd(std::size_t i, std::optional<std::size_t> endpoint = std::nullopt);
  static std::string endpoint(std::size_t n) { return "etcd-" + std::to_string(n); }
  static constexpr std::size_t endpoints = 3;
  // Ends all partitions and etcd outages.
  void heal();

  // Logs each member's cluster status, for debugging with --trace.
  void log_status();
  // Compares each member's view with etcd row by row, at a moment when both have the same revision, and describes the
  // differences. REQUIRES: all members are ready.
  std::vector<std::string> compare_views();

  // ---- client requests ------------------------------------------------------------------------------------------

  // Runs a request on a member and returns the result on the caller's executor. Returns nullopt if the member was not
  // ready or stopped before it responded. In that case the request may have taken effect, or may still do so.
  template <class T>
  io::Task<std::optional<T>> call(std::size_t i, std::function<io::Task<T>(registry::Registry&)> action) {
    return call_node<T>(i, [action = std::move(action)](node::Node& node) { return action(node.registry()); });
  }
  // Like call(), but with access to the whole node, for operator commands.
  template <class T>
  io::Task<std::optional<T>> call_node(std::size_t i, std::function<io::Task<T>(node::Node&)> action) {
    auto wait = io::wait_for<std::optional<T>>([&](io::Completion<std::optional<T>> done) -> io::Work {
      const auto process = machines_[i].process;
      if (!process || process->ended || !process->node) {
        done.complete(std::nullopt);
      } else {
        process->requests.spawn("client", serve<T>(process, std::move(action), done));
      }
      return nullptr;  // The request is bounded by its own timeouts.
    });
    co_return co_await wait;
  }

 private:
  // One run of a member, from start() to stop() or kill().
  struct Process {
    Process(SimNetwork& network, const io::NodeId& id, SimExecutor& executor)
        : peer(network, id, executor), starting(executor), requests(executor) {}
    SimPeer peer;
    io::TaskScope starting;
    io::TaskScope requests;
    std::unique_ptr<node::Node> node;
    std::string start_error;
    bool ended = false;
  };
  struct Machine {
    Machine(World& world, const std::string& name, bool verbose);
    void set_up();  // Initialises an empty disk.
    const std::string name;
    SimExecutor executor;
    SimClock clock;
    SimDisk disk;
    SimRandom random;
    SimLog log;
    io::NodeId id;
    std::string initial_disk;
    std::uint64_t incarnations = 0;
    bool newer = false;  // Whether the current process runs the newer version.
    std::shared_ptr<Process> process;
    std::vector<std::string> cut_from;  // etcd endpoints; "" means all.
    std::string client() const { return name + "/" + std::to_string(incarnations); }
  };

  template <class T>
  static io::Task<void> serve(std::shared_ptr<Process> process, std::function<io::Task<T>(node::Node&)> action,
                              io::Completion<std::optional<T>> done) {
    auto answer = co_await action(*process->node);
    done.complete(process->ended ? std::nullopt : std::optional<T>(std::move(answer)));
  }
  io::Task<void> start_node(Machine* machine, std::shared_ptr<Process> process);
  node::Options options_of(const Machine& machine) const;
  void start(Machine& machine);
  void kill(Machine& machine, Loss loss);
  void end(Machine& machine);
  static void roll_back_disk(Machine& machine, std::unique_ptr<SimTree> image);
  bool compare_view(std::size_t i, std::vector<std::string>& differences);
  std::size_t started() const;  // Counts the running members.
  bool all_ready() const;
  bool sees_all(const Machine& machine) const;

  World& world_;
  const SimClusterOptions options_;
  EtcdModel etcd_;
  MixedVersions versions_;
  SimRandom draw_version_;
  SimNetwork network_;
  std::deque<Machine> machines_;
  std::unique_ptr<Machine> clone_;
  std::uint64_t clones_ = 0;  // Clones started so far.
};

}  // namespace hansa::sim
