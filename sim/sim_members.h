// SimMembers runs the members of a cluster in one World. Each member is a complete node::Node on its own simulated
// machine (executor, clocks and disk), and all share one network. SimCluster and BucketCluster add the shared services.
//
// stop() and kill() run the world, so the other members make progress meanwhile. Do not call start(), stop() or kill()
// from one of the world's events.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/io/wait.h"
#include "cluster/read_lease/settings.h"
#include "host/node/node.h"
#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/disk_tree.h"
#include "sim/ports/network.h"
#include "sim/ports/world.h"
#include "sim/sim_http_server.h"
#include "sim/sim_log.h"

namespace hansa::sim {

inline constexpr std::string_view data_root = "/data";

// How the members take read leases.
struct ReadLeases {
  read_lease::Settings settings = {};
  bool differ = false;  // Each process gets the whole span, a half or nothing, as while the setting is being changed.
};

class SimMembers {
 public:
  virtual ~SimMembers() = default;
  SimMembers(const SimMembers&) = delete;
  SimMembers& operator=(const SimMembers&) = delete;

  std::size_t size() const { return machines_.size(); }
  SimNetwork& network() { return network_; }
  SimDisk& disk(std::size_t i) { return machines_[i].disk; }
  SimClock& clock(std::size_t i) { return machines_[i].clock; }
  SimExecutor& executor(std::size_t i) { return machines_[i].executor; }
  Logger& log(std::size_t i) { return machines_[i].log; }

  // Sets a function that may change the arguments of Node::start() for member `i`, at each later start.
  using Customise = std::function<void(std::size_t i, node::Ports& ports, node::Options& options)>;
  void customise(Customise change) { customise_ = std::move(change); }

  // Gives the members quotas, and makes the workloads add the clients of busy_writers.h. Call it before any start.
  void set_busy(bool busy) { busy_ = busy; }
  bool is_busy() const { return busy_; }

  // Makes the members notice and avoid slow ones. Call it before any start.
  void measure_speed() { measure_speed_ = true; }
  // Makes the members see their traffic and redirect clients (sim_http_server.h). Call it before any start.
  void steer_load() { steer_load_ = true; }

  // Starts the member's process. The member becomes ready once its node has started. REQUIRES: not running.
  void start(std::size_t i);
  void start_all();  // Skips members that are running.
  // Stops the member cleanly. Its pending client requests get no response.
  void stop(std::size_t i);
  // Stops the member abruptly. Loss::unsynced is a power failure, which loses or tears unsynced data. Loss::nothing is
  // kill -9, which keeps all written data. Requests already sent may still be applied; the process has no other
  // effect.
  void kill(std::size_t i, Loss loss);

  const io::NodeId& id(std::size_t i) const { return machines_[i].id; }
  std::optional<std::size_t> member_at(const std::string& client_url) const;
  bool running(std::size_t i) const { return machines_[i].process != nullptr; }
  bool ready(std::size_t i) const { return node(i) != nullptr; }
  // Returns null until the member is ready.
  node::Node* node(std::size_t i) const;
  // Returns the error of the running process's last start attempt, or an empty string.
  std::string start_error(std::size_t i) const;
  bool wait_until_ready(io::Duration limit);  // Waits for all running members.
  // Also waits until every view shows all running members as full members.
  bool wait_until_joined(io::Duration limit);

  // Silently drops messages in one direction.
  void lose(std::size_t from, std::size_t to) { network_.lose(machines_[from].id, machines_[to].id); }
  void cut(std::size_t i, std::size_t j) { network_.cut(machines_[i].id, machines_[j].id); }

  void cut_from_peers(std::size_t i);
  virtual void cut_from_metadata(std::size_t i) = 0;  // From etcd, or from the service that has the commit log.

  // Cancels the pauses that are scheduled, and returns the time until the last current one ends.
  io::Duration end_pauses();

  void set_read_leases(ReadLeases leases) { leases_ = leases; }  // Applies to processes that start later.
  const ReadLeases& read_leases() const { return leases_; }
  // Returns by how many parts per million a clock may run fast or slow without breaking a promise.
  std::int64_t max_drift() const;
  // Counts the reads that were answered under a lease, by the member's current process or by all that have ever run.
  std::uint64_t leased_reads(std::size_t i) const;
  std::uint64_t leased_reads() const;

  // Logs each member's cluster status, for debugging with --trace.
  void log_status();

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

 protected:
  // One run of a member, from start() to stop() or kill().
  struct Process {
    Process(SimNetwork& network, const io::NodeId& id, SimExecutor& executor)
        : peer(network, id, executor), starting(executor), requests(executor) {}
    SimPeer peer;
    std::optional<SimHttpServer> server;  // See steer_load().
    io::TaskScope starting;               // Also has the task of `server`.
    io::TaskScope requests;
    std::unique_ptr<node::Node> node;
    std::string start_error;
    bool ended = false;
    bool refused = false;  // See node::ClusterOptions::on_refusal.
  };
  struct Machine {
    Machine(World& world, const std::string& name, bool verbose);
    const std::string name;
    SimExecutor executor;
    SimClock clock;
    SimDisk disk;
    SimRandom random;
    SimLog log;
    io::NodeId id;
    std::string client_url;  // Empty before the first start.
    std::uint64_t incarnations = 0;
    std::shared_ptr<Process> process;
    std::string client() const { return name + "/" + std::to_string(incarnations); }
  };

  explicit SimMembers(World& world) : world_(world), network_(world) {}

  // Prepares the machine for a new process, which gets machine.id as its node id.
  virtual void before_start(Machine& machine) = 0;
  // Completes the arguments of Node::start().
  virtual void configure(Machine& machine, node::Ports& ports, node::Options& options) = 0;
  // Returns true if a process repeats a failed start after a second. Otherwise it stays unready until it is stopped.
  virtual bool repeats_start() const = 0;
  // Cuts a process that is being killed off from the shared services.
  virtual void disconnect(Machine& machine) = 0;
  // Returns true if the view of a ready member shows all running members.
  virtual bool sees_all(const Machine& machine) const = 0;

  void start(Machine& machine);
  void kill(Machine& machine, Loss loss);
  // Replaces the disk's content with `image`, or with nothing if it is null. REQUIRES: not running.
  static void roll_back_disk(Machine& machine, std::unique_ptr<SimTree> image);
  // Stops all members and destroys their machines. The destructor of a derived class must call it.
  void shut_down();
  std::size_t started() const;  // Counts the running members.

  World& world_;
  SimNetwork network_;
  std::deque<Machine> machines_;
  Customise customise_;

 private:
  template <class T>
  static io::Task<void> serve(std::shared_ptr<Process> process, std::function<io::Task<T>(node::Node&)> action,
                              io::Completion<std::optional<T>> done) {
    auto answer = co_await action(*process->node);
    done.complete(process->ended ? std::nullopt : std::optional<T>(std::move(answer)));
  }
  io::Task<void> start_node(Machine* machine, std::shared_ptr<Process> process);
  void start_server(Machine& machine);
  void end(Machine& machine);
  bool all_ready() const;
  read_lease::Settings draw_read_lease();

  bool busy_ = false;
  bool measure_speed_ = false;
  bool steer_load_ = false;
  ReadLeases leases_;
  SimRandom lease_random_ = world_.random("read leases of members");
  std::uint64_t earlier_leased_reads_ = 0;  // Of the processes that have ended.
};

}  // namespace hansa::sim
