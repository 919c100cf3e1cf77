#include "sim/sim_cluster.h"

#include <algorithm>

#include "base/assert.h"
#include "host/node/identity.h"
#include "sim/ports/disk_tree.h"
#include "store/blob/disk/blob_paths.h"
#include "store/meta/etcd/packed_values.h"

namespace hansa::sim {

void SimCluster::set_up(Machine& machine) {
  const std::string root(data_root);
  HANSA_ASSERT(machine.disk.make_directories(root), "failed to create the data directory on a new disk");
  const auto identity = node::prepare_identity(machine.disk, machine.random, root);
  HANSA_ASSERT(identity.has_value(), "failed to write the identity to a new disk");
  machine.id = io::NodeId(identity->node);
  settings_[machine.name].initial_disk = identity->disk;
}

SimCluster::SimCluster(World& world, SimClusterOptions options)
    : SimMembers(world),
      options_(std::move(options)),
      etcd_(world),
      versions_(etcd_.state()),
      draw_version_(world.random("versions")) {
  HANSA_ASSERT(options_.nodes >= 1, "a simulated cluster needs a member");
  for (std::size_t i = 1; i <= options_.nodes; ++i) {
    set_up(machines_.emplace_back(world, "node-" + std::to_string(i), options_.verbose));
  }
}

SimCluster::~SimCluster() {
  heal();
  if (clone_) end_clone();
  shut_down();
}

void SimCluster::before_start(Machine& machine) {
  MachineSettings& settings = settings_[machine.name];
  settings.newer = options_.mixed_versions && draw_version_.one_in(2);
  machine.log.info("starting the node", {{"incarnation", machine.incarnations}, {"newer", settings.newer}});
  for (const auto& endpoint : settings.cut_from) etcd_.cut(machine.client(), endpoint);
}

void SimCluster::configure(Machine& machine, node::Ports& ports, node::Options& options) {
  ports.channels =
      versions_.channels(etcd_.channels(machine.client(), &network_.link(machine.id)), settings_[machine.name].newer);
  options = options_.node;
  node::ClusterOptions cluster;
  for (std::size_t n = 0; n < endpoints; ++n) {
    cluster.endpoints.push_back({.endpoint = endpoint(n), .tls = {}, .user = {}, .password = {}});
  }
  cluster.url = "http://" + machine.name + ":5000";
  cluster.peer = machine.name + ":5001";
  cluster.secret = "the cluster's";
  options.cluster = std::move(cluster);
}

// ---- disks and clones -------------------------------------------------------------------------------------------

void SimCluster::replace(std::size_t i) {
  roll_back_disk(i, nullptr);
  machines_[i].disk.clear_faults();
  machines_[i].log.info("replaced the machine");
  set_up(machines_[i]);
}

void SimCluster::roll_back_disk(std::size_t i, std::unique_ptr<SimTree> image) {
  SimMembers::roll_back_disk(machines_[i], std::move(image));
}

void SimCluster::start_clone(std::size_t i) {
  HANSA_ASSERT(clone_ == nullptr, "one clone at a time");
  const std::string name = machines_[i].name + "-clone-" + std::to_string(++clones_);
  clone_ = std::make_unique<Machine>(world_, name, options_.verbose);
  set_up(*clone_);
  SimMembers::roll_back_disk(*clone_, machines_[i].disk.image());
  start(*clone_);
}

void SimCluster::end_clone() {
  kill(*clone_, Loss::nothing);
  clone_.reset();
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

bool SimCluster::sees_all(const Machine& machine) const {
  auto& node = *machine.process->node;
  const auto status = node.status();
  if (status.members_alive != started() || !status.metadata || !status.metadata->reachable) return false;
  auto view = node.catalog().snapshot();
  if (!view) return false;
  const auto layout = view->layout();
  return layout && *layout && (*layout)->record.members.size() == started();
}

// ---- network faults ---------------------------------------------------------------------------------------------

void SimCluster::cut_from_etcd(std::size_t i, std::optional<std::size_t> which) {
  Machine& machine = machines_[i];
  auto& cut_from = settings_[machine.name].cut_from;
  cut_from.push_back(which ? endpoint(*which) : std::string());
  etcd_.cut(machine.client(), cut_from.back());
}

void SimCluster::heal() {
  for (auto& [name, settings] : settings_) settings.cut_from.clear();
  network_.heal();
  etcd_.heal();
}

// ---- views ------------------------------------------------------------------------------------------------------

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
    if (meta::etcd::unpack_value(row.key, record.value) != row.value || record.mod != row.mod ||
        record.create != row.create || record.version != row.version) {
      differences.push_back(name + " differs from etcd in " + row.key);
    }
    left.erase(known);
  }
  for (const auto& [key, record] : left) differences.push_back(name + " lacks " + key);
  return true;
}

}  // namespace hansa::sim
