#include "sim/sim_cluster.h"

#include <algorithm>

#include "base/assert.h"
#include "blob/disk/blob_paths.h"
#include "node/identity.h"
#include "sim/ports/disk_tree.h"

namespace hansa::sim {
namespace {

constexpr std::string_view data_root = "/data";
constexpr io::Duration start_retry_delay = std::chrono::seconds(1);

}  // namespace

SimCluster::Machine::Machine(World& world, const std::string& machine, bool verbose)
    : name(machine),
      executor(world, name),
      clock(world, name),
      disk(world, name),
      random(world.random(name + "/random")),
      log(world, verbose, name) {
  set_up();
}

void SimCluster::Machine::set_up() {
  HANSA_ASSERT(disk.make_directories(std::string(data_root)), "failed to create the data directory on a new disk");
  const auto identity = node::prepare_identity(disk, random, std::string(data_root));
  HANSA_ASSERT(identity.has_value(), "failed to write the identity to a new disk");
  id = io::NodeId(identity->node);
  initial_disk = identity->disk;
}

SimCluster::SimCluster(World& world, SimClusterOptions options)
    : world_(world),
      options_(std::move(options)),
      etcd_(world),
      versions_(etcd_.state()),
      draw_version_(world.random("versions")),
      network_(world) {
  HANSA_ASSERT(options_.nodes >= 1 && options_.nodes <= 7, "a simulated cluster has one to seven members");
  for (std::size_t i = 1; i <= options_.nodes; ++i) {
    machines_.emplace_back(world, "node-" + std::to_string(i), options_.verbose);
  }
}

SimCluster::~SimCluster() {
  heal();
  if (clone_) end_clone();
  for (std::size_t i = 0; i < size(); ++i) {
    if (running(i)) stop(i);
  }
}

node::Options SimCluster::options_of(const Machine& machine) const {
  node::Options options = options_.node;
  options.root = data_root;
  options.own_metadata_thread = false;
  node::ClusterOptions cluster;
  for (std::size_t n = 0; n < endpoints; ++n) {
    cluster.endpoints.push_back({.endpoint = endpoint(n), .tls = {}, .user = {}, .password = {}});
  }
  cluster.url = "http://" + machine.name + ":5000";
  cluster.peer = machine.name + ":5001";
  cluster.secret = "the cluster's";
  options.cluster = std::move(cluster);
  return options;
}

// ---- starting and stopping --------------------------------------------------------------------------------------

io::Task<void> SimCluster::start_node(Machine* machine, std::shared_ptr<Process> process) {
  while (true) {
    const node::Ports ports{.disk = machine->disk,
                            .clock = machine->clock,
                            .random = machine->random,
                            .executor = machine->executor,
                            .log = machine->log,
                            .peers = &process->peer,
                            .peer_directory = nullptr,
                            .channels = versions_.channels(etcd_.channels(machine->client()), machine->newer)};
    auto started = co_await node::Node::start(ports, options_of(*machine));
    if (started) {
      process->node = std::move(*started);
      process->start_error.clear();
      machine->log.info("ready");
      co_return;
    }
    process->start_error = describe(started.error());
    machine->log.warn("failed to start the node; retrying", {{"error", process->start_error}});
    auto slept = co_await io::sleep_for(start_retry_delay);
    if (!slept) co_return;
  }
}

void SimCluster::start(std::size_t i) {
  start(machines_[i]);
}

void SimCluster::start(Machine& machine) {
  HANSA_ASSERT(machine.process == nullptr, "the member is already running");
  ++machine.incarnations;
  machine.newer = options_.mixed_versions && draw_version_.one_in(2);
  machine.log.info("starting the node", {{"incarnation", machine.incarnations}, {"newer", machine.newer}});
  for (const auto& endpoint : machine.cut_from) etcd_.cut(machine.client(), endpoint);
  machine.process = std::make_shared<Process>(network_, machine.id, machine.executor);
  machine.process->starting.spawn("start", start_node(&machine, machine.process));
}

void SimCluster::start_all() {
  for (std::size_t i = 0; i < size(); ++i) {
    if (!running(i)) start(i);
  }
}

// Client and peer requests use the node, so they must end before it stops.
void SimCluster::end(Machine& machine) {
  auto& process = *machine.process;
  process.ended = true;
  network_.isolate(machine.id);
  run(world_, machine.executor, process.requests.close());
  run(world_, machine.executor, process.peer.close());
  run(world_, machine.executor, process.starting.close());
  if (process.node) run(world_, machine.executor, process.node->stop());
  process.node.reset();
  machine.process.reset();
  network_.readmit(machine.id);
}

void SimCluster::stop(std::size_t i) {
  machines_[i].log.info("stopping the node");
  end(machines_[i]);
}

void SimCluster::kill(std::size_t i, Loss loss) {
  kill(machines_[i], loss);
}

void SimCluster::kill(Machine& machine, Loss loss) {
  machine.log.info(loss == Loss::unsynced ? "power cut" : "kill -9");
  // From here on the process can reach neither etcd nor its disk, so its remaining tasks have no effect.
  machine.disk.stop(loss);
  etcd_.cut(machine.client());
  end(machine);
  machine.disk.start();
}

void SimCluster::replace(std::size_t i) {
  roll_back_disk(i, nullptr);
  machines_[i].disk.clear_faults();
  machines_[i].log.info("replaced the machine");
  machines_[i].set_up();
}

void SimCluster::roll_back_disk(std::size_t i, std::unique_ptr<SimTree> image) {
  roll_back_disk(machines_[i], std::move(image));
}

void SimCluster::roll_back_disk(Machine& machine, std::unique_ptr<SimTree> image) {
  HANSA_ASSERT(machine.process == nullptr, "the member must be stopped before its disk is replaced");
  machine.disk.stop(Loss::nothing);
  machine.disk.roll_back(std::move(image));
  machine.disk.start();
}

void SimCluster::start_clone(std::size_t i) {
  HANSA_ASSERT(clone_ == nullptr, "one clone at a time");
  const std::string name = machines_[i].name + "-clone-" + std::to_string(++clones_);
  clone_ = std::make_unique<Machine>(world_, name, options_.verbose);
  roll_back_disk(*clone_, machines_[i].disk.image());
  start(*clone_);
}

void SimCluster::end_clone() {
  kill(*clone_, Loss::nothing);
  clone_.reset();
}

node::Node* SimCluster::node(std::size_t i) const {
  const auto& process = machines_[i].process;
  return process ? process->node.get() : nullptr;
}

std::string SimCluster::start_error(std::size_t i) const {
  const auto& process = machines_[i].process;
  return process ? process->start_error : std::string();
}

std::string SimCluster::registered_disk(std::size_t i) const {
  if (!ready(i)) return {};
  auto view = node(i)->catalog().snapshot();
  if (!view) return {};
  const auto record = view->node(machines_[i].id.value());
  return record && *record ? (*record)->record.disk : std::string();
}

std::optional<std::size_t> SimCluster::index_of(std::string_view id) const {
  const auto machine = std::ranges::find(machines_, id, [](const Machine& one) { return one.id.value(); });
  if (machine == machines_.end()) return std::nullopt;
  return static_cast<std::size_t>(machine - machines_.begin());
}

std::string SimCluster::file_of(const oci::Digest& digest) {
  return blob::disk::BlobPaths(std::string(data_root)).file(digest);
}

bool SimCluster::has_file(std::size_t i, const oci::Digest& digest) {
  return disk(i).has(file_of(digest));
}

std::size_t SimCluster::replica_count(const oci::Digest& digest) {
  std::size_t copies = 0;
  for (std::size_t i = 0; i < size(); ++i) copies += has_file(i, digest) ? 1 : 0;
  return copies;
}

std::size_t SimCluster::started() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(machines_, [](const Machine& machine) { return machine.process != nullptr; }));
}

bool SimCluster::all_ready() const {
  return std::ranges::all_of(machines_,
                             [](const Machine& machine) { return !machine.process || machine.process->node; });
}

bool SimCluster::sees_all(const Machine& machine) const {
  auto& node = *machine.process->node;
  const auto status = node.status();
  if (status.members_alive != started() || !status.metadata || !status.metadata->reachable) return false;
  auto view = node.catalog().snapshot();
  if (!view) return false;
  const auto layout = view->layout();
  return layout && *layout && (*layout)->record.members.size() == started();
}

bool SimCluster::wait_until_ready(io::Duration limit) {
  return world_.run_until([this] { return all_ready(); }, limit);
}

bool SimCluster::wait_until_joined(io::Duration limit) {
  // The check costs more than an event, so poll instead of using run_until().
  constexpr io::Duration poll_interval = std::chrono::milliseconds(50);
  const io::Duration end = world_.now() + limit;
  while (world_.now() < end) {
    if (all_ready() &&
        std::ranges::all_of(machines_, [this](const Machine& one) { return !one.process || sees_all(one); }))
      return true;
    world_.run_for(poll_interval);
  }
  return false;
}

// ---- network faults ---------------------------------------------------------------------------------------------

void SimCluster::cut_from_etcd(std::size_t i, std::optional<std::size_t> which) {
  Machine& machine = machines_[i];
  machine.cut_from.push_back(which ? endpoint(*which) : std::string());
  etcd_.cut(machine.client(), machine.cut_from.back());
}

void SimCluster::heal() {
  for (auto& machine : machines_) machine.cut_from.clear();
  network_.heal();
  etcd_.heal();
}

// ---- views ------------------------------------------------------------------------------------------------------

void SimCluster::log_status() {
  for (std::size_t i = 0; i < size(); ++i) {
    if (!ready(i)) continue;
    const auto status = run(world_, executor(i), node(i)->cluster_status());
    log(i).info("status", {{"json", status ? *status : describe(status.error())}});
  }
}

// A view can be compared only between two commits, when it has caught up with etcd.
std::vector<std::string> SimCluster::compare_views() {
  constexpr io::Duration poll_interval = std::chrono::milliseconds(7);
  constexpr int max_attempts = 2000;
  std::vector<std::string> differences;
  for (std::size_t i = 0; i < size(); ++i) {
    int left = max_attempts;
    while (!compare_view(i, differences) && --left > 0) world_.run_for(poll_interval);
    if (left == 0) differences.push_back("the view of " + machines_[i].name + " does not catch up");
  }
  return differences;
}

// Returns false if the view is not at etcd's revision and was not compared.
bool SimCluster::compare_view(std::size_t i, std::vector<std::string>& differences) {
  const std::string name = "the view of " + machines_[i].name;
  const auto& truth = etcd_.state();
  const auto view = node(i)->metadata().snapshot();
  if (!view || (*view)->revision() != truth.revision) return false;
  const auto rows = (*view)->range("", "", truth.keys.size() + 1);
  if (!rows) {
    differences.push_back(name + " cannot be read: " + describe(rows.error()));
    return true;
  }
  std::map<std::string, meta::KeyValue> left;
  for (const auto& [key, record] : truth.keys) {
    if (key.starts_with(etcd_prefix)) left.emplace(key.substr(etcd_prefix.size()), record);
  }
  for (const auto& row : *rows) {
    const auto known = left.find(row.key);
    if (known == left.end()) {
      differences.push_back(name + " has a row that is not in etcd: " + row.key);
      continue;
    }
    const auto& record = known->second;
    if (record.value != row.value || record.mod != row.mod || record.create != row.create ||
        record.version != row.version) {
      differences.push_back(name + " differs from etcd in " + row.key);
    }
    left.erase(known);
  }
  for (const auto& [key, record] : left) differences.push_back(name + " lacks " + key);
  return true;
}

}  // namespace hansa::sim
