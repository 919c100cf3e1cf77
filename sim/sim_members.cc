#include "sim/sim_members.h"

#include <algorithm>

#include "base/assert.h"
#include "sim/ports/disk_tree.h"
#include "sim/workloads/busy_writers.h"
#include "sim/workloads/history_client.h"

namespace hansa::sim {
namespace {

constexpr io::Duration start_retry_delay = std::chrono::seconds(1);

std::uint64_t leased_reads_of(node::Node& node) {
  return node.status().read_leases.value_or(read_lease::Statistics()).reads;
}

}  // namespace

SimMembers::Machine::Machine(World& world, const std::string& machine, bool verbose)
    : name(machine),
      executor(world, name),
      clock(world, name),
      disk(world, name),
      random(world.random(name + "/random")),
      log(world, verbose, name) {}

io::Task<void> SimMembers::start_node(Machine* machine, std::shared_ptr<Process> process) {
  while (true) {
    node::Ports ports{.disk = machine->disk,
                      .clock = machine->clock,
                      .random = machine->random,
                      .executor = machine->executor,
                      .log = machine->log,
                      .peers = &process->peer};
    if (process->server) {
      ports.traffic = &process->server->traffic();
      ports.url_prober = &*process->server;
    }
    node::Options options;
    configure(*machine, ports, options);
    for (std::size_t i = 0; customise_ && i < size(); ++i) {
      if (&machines_[i] == machine) customise_(i, ports, options);
    }
    machine->client_url = options.cluster->url;
    add_history(options);
    if (busy_) add_quotas(options);
    options.root = data_root;
    options.measure_speed = measure_speed_;
    options.cluster->read_lease = draw_read_lease();
    options.cluster->on_refusal = [machine, refused = &process->refused](const Error& error) {
      machine->log.warn("the cluster refused the node", {{"error", describe(error)}});
      *refused = true;
    };
    options.own_metadata_thread = false;
    auto started = co_await node::Node::start(ports, std::move(options));
    if (started) {
      process->node = std::move(*started);
      process->start_error.clear();
      machine->log.info("ready");
      co_return;
    }
    process->start_error = describe(started.error());
    machine->log.warn("failed to start the node", {{"error", process->start_error}});
    if (!repeats_start()) co_return;
    auto slept = co_await io::sleep_for(start_retry_delay);
    if (!slept) co_return;
  }
}

void SimMembers::start(std::size_t i) {
  start(machines_[i]);
}

void SimMembers::start(Machine& machine) {
  HANSA_ASSERT(machine.process == nullptr, "the member is already running");
  ++machine.incarnations;
  before_start(machine);
  machine.process = std::make_shared<Process>(network_, machine.id, machine.executor);
  if (steer_load_) start_server(machine);
  machine.process->starting.spawn("start", start_node(&machine, machine.process));
}

void SimMembers::start_server(Machine& machine) {
  const auto find = [this](const std::string& url) -> std::optional<SimHttpServer::Listener> {
    const auto i = member_at(url);
    if (!i) return std::nullopt;
    return SimHttpServer::Listener{.id = id(*i), .ready = ready(*i) && node(*i)->ready()};
  };
  Process& process = *machine.process;
  process.server.emplace(process.peer, network_.link(machine.id), find);
  process.starting.spawn("report traffic", process.server->report_traffic());
}

std::optional<std::size_t> SimMembers::member_at(const std::string& client_url) const {
  const auto machine = std::ranges::find(machines_, client_url, &Machine::client_url);
  if (machine == machines_.end()) return std::nullopt;
  return static_cast<std::size_t>(machine - machines_.begin());
}

void SimMembers::start_all() {
  for (std::size_t i = 0; i < size(); ++i) {
    if (!running(i)) start(i);
  }
}

// Client and peer requests use the node, so they must end before it stops.
void SimMembers::end(Machine& machine) {
  auto& process = *machine.process;
  process.ended = true;
  network_.isolate(machine.id);
  run(world_, machine.executor, process.requests.close());
  run(world_, machine.executor, process.peer.close());
  run(world_, machine.executor, process.starting.close());
  if (process.node) earlier_leased_reads_ += leased_reads_of(*process.node);
  if (process.node) run(world_, machine.executor, process.node->stop());
  process.node.reset();
  machine.process.reset();
  network_.readmit(machine.id);
}

void SimMembers::stop(std::size_t i) {
  machines_[i].log.info("stopping the node");
  end(machines_[i]);
}

void SimMembers::kill(std::size_t i, Loss loss) {
  kill(machines_[i], loss);
}

void SimMembers::kill(Machine& machine, Loss loss) {
  machine.log.info(loss == Loss::unsynced ? "power cut" : "kill -9");
  // From here on the process can reach neither the shared services nor its disk, so its remaining tasks have no effect.
  machine.disk.stop(loss);
  disconnect(machine);
  end(machine);
  machine.disk.start();
}

void SimMembers::shut_down() {
  for (std::size_t i = 0; i < size(); ++i) {
    if (running(i)) stop(i);
  }
  machines_.clear();
}

void SimMembers::roll_back_disk(Machine& machine, std::unique_ptr<SimTree> image) {
  HANSA_ASSERT(machine.process == nullptr, "the member must be stopped before its disk is replaced");
  machine.disk.stop(Loss::nothing);
  machine.disk.roll_back(std::move(image));
  machine.disk.start();
}

node::Node* SimMembers::node(std::size_t i) const {
  const auto& process = machines_[i].process;
  return process ? process->node.get() : nullptr;
}

std::string SimMembers::start_error(std::size_t i) const {
  const auto& process = machines_[i].process;
  return process ? process->start_error : std::string();
}

std::size_t SimMembers::started() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(machines_, [](const Machine& machine) { return machine.process != nullptr; }));
}

bool SimMembers::all_ready() const {
  return std::ranges::all_of(machines_,
                             [](const Machine& machine) { return !machine.process || machine.process->node; });
}

bool SimMembers::wait_until_ready(io::Duration limit) {
  return world_.run_until([this] { return all_ready(); }, limit);
}

bool SimMembers::wait_until_joined(io::Duration limit) {
  // The check costs more than an event, so poll instead of using run_until().
  constexpr io::Duration poll_interval = std::chrono::milliseconds(50);
  const io::Duration end = world_.now() + limit;
  while (world_.now() < end) {
    // A real process ends when its late registration is refused, and its service manager starts it again.
    for (std::size_t i = 0; i < size(); ++i) {
      if (!running(i) || !machines_[i].process->refused) continue;
      stop(i);
      start(i);
    }
    if (all_ready() &&
        std::ranges::all_of(machines_, [this](const Machine& one) { return !one.process || sees_all(one); }))
      return true;
    world_.run_for(poll_interval);
  }
  return false;
}

void SimMembers::cut_from_peers(std::size_t i) {
  for (std::size_t other = 0; other < size(); ++other) {
    if (other != i) cut(i, other);
  }
}

io::Duration SimMembers::end_pauses() {
  io::Duration end = world_.now();
  for (Machine& machine : machines_) end = std::max(end, machine.executor.cancel_scheduled_pause());
  return end - world_.now();
}

read_lease::Settings SimMembers::draw_read_lease() {
  read_lease::Settings settings = leases_.settings;
  if (leases_.differ) settings.span = settings.span * static_cast<int>(lease_random_.below(3)) / 2;
  return settings;
}

// A writer waits a tenth longer than a lease lasts. That covers its own clock running fast while the reader's is slow.
std::int64_t SimMembers::max_drift() const {
  constexpr std::int64_t with_leases = 45'000;
  constexpr std::int64_t without_leases = 200'000;
  return leases_.settings.span > io::Duration::zero() ? with_leases : without_leases;
}

std::uint64_t SimMembers::leased_reads(std::size_t i) const {
  return ready(i) ? leased_reads_of(*node(i)) : 0;
}

std::uint64_t SimMembers::leased_reads() const {
  std::uint64_t reads = earlier_leased_reads_;
  for (std::size_t i = 0; i < size(); ++i) reads += leased_reads(i);
  return reads;
}

void SimMembers::log_status() {
  for (std::size_t i = 0; i < size(); ++i) {
    if (!ready(i)) continue;
    const auto status = run(world_, executor(i), node(i)->cluster_status());
    log(i).info("status", {{"json", status ? encode_fields(*status) : describe(status.error())}});
  }
}

}  // namespace hansa::sim
