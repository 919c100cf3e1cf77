#include "sim/bucket_cluster.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <tuple>
#include <utility>

#include "catalog/records/object_records.h"
#include "store/meta/log/bucket_log.h"

namespace hansa::sim {
namespace {

meta::log::Timings short_timings(const BucketClusterOptions& options) {
  using std::chrono::milliseconds;
  using std::chrono::seconds;
  return {.lease_ttl = seconds(6),
          .renew_interval = seconds(2),
          .poll_interval = milliseconds(500),
          .verify_interval = sim_verify_interval,
          .retry_interval = milliseconds(50),
          .read_timeout = seconds(1),
          .look_ahead_after = sim_look_ahead_after,
          .write_timeout = seconds(2),
          .forward_timeout = milliseconds(300),
          .barrier_deadline = seconds(2),
          .commit_deadline = seconds(5),
          .checkpoint_entries = options.checkpoint_entries,
          .retention = options.retention};
}

// Like a DynamoDB table, it cannot be listed.
class TableModelLog final : public meta::log::CommitLog {
 public:
  explicit TableModelLog(BucketClient& table) : items_(table, BucketCluster::prefix()) {}
  std::string location() const override { return items_.location(); }
  io::Task<Result<std::optional<std::string>>> get(meta::log::ItemName name) override { return items_.get(name); }
  io::Task<Result<void>> create(meta::log::ItemName name, io::SharedBytes value) override {
    return items_.create(name, std::move(value));
  }
  io::Task<Result<void>> remove(meta::log::ItemName name) override { return items_.remove(name); }

 private:
  meta::log::BucketLog items_;
};

bool same_row(const meta::KeyValue& a, const meta::KeyValue& b) {
  return std::tie(a.key, a.value, a.create, a.mod, a.version) == std::tie(b.key, b.value, b.create, b.mod, b.version);
}

}  // namespace

BucketCluster::BucketCluster(World& world, BucketClusterOptions options)
    : SimMembers(world), options_(options), executor_(world, "services") {
  stores_[std::string(catalog::default_store)] = &services_.emplace_back(executor_, world.random_seed("bucket"));
  if (options_.sub_path)
    stores_[std::string(sim_route)] = &services_.emplace_back(executor_, world.random_seed("route"));
  if (options_.log_in_table) services_.emplace_back(executor_, world.random_seed("table"));
  for (std::size_t i = 1; i <= options_.nodes; ++i) {
    machines_.emplace_back(world, "node-" + std::to_string(i), options_.verbose);
  }
}

BucketCluster::~BucketCluster() {
  heal();
  shut_down();
}

void BucketCluster::before_start(Machine& machine) {
  machine.id = io::NodeId(machine.random.hex(8));
  machine.log.info("starting the node", {{"node", machine.id.value()}});
  connections_[machine.name] = connect(machine.name);
}

BucketCluster::Connections BucketCluster::connect(const std::string& name) {
  Connections connections;
  for (BucketModel& service : services_) connections.clients.emplace_back(service, name);
  if (options_.log_in_table) {
    connections.log = std::make_unique<TableModelLog>(connections.clients.back());
  } else {
    connections.log = std::make_unique<meta::log::BucketLog>(connections.clients.front(), prefix());
  }
  return connections;
}

Result<meta::log::RestoreReport> BucketCluster::restore_log(meta::log::RestoreRequest request) {
  Machine& machine = machines_.front();
  Connections connections = connect("restore");
  meta::log::StoreOptions options;
  options.cluster_id = sim_cluster_id;
  options.prefix = prefix();
  options.view.path = std::string(data_root) + "/command.db";
  HANSA_RETURN_IF_ERROR(machine.disk.make_directories(std::string(data_root)));
  const meta::log::StorePorts ports{.commit_log = *connections.log,
                                    .bucket = connections.clients.front(),
                                    .disk = machine.disk,
                                    .clock = machine.clock,
                                    .random = machine.random,
                                    .log = machine.log,
                                    .executor = executor_};
  return run(world_, executor_, meta::log::restore(ports, std::move(options), std::move(request)));
}

std::string BucketCluster::newest_checkpoint() {
  BucketClient client(services_.front(), "restore");
  const auto names = run(world_, executor_, meta::log::list_checkpoints(client, prefix()));
  return names && !names->empty() ? names->front() : "";
}

void BucketCluster::configure(Machine& machine, node::Ports& ports, node::Options& options) {
  constexpr int cycles_in_grace = 8;
  Connections& connections = connections_.at(machine.name);
  ports.commit_log = connections.log.get();
  ports.stores[std::string(catalog::default_store)] = &connections.clients.at(0);
  if (options_.sub_path) ports.stores[std::string(sim_route)] = &connections.clients.at(1);

  options.gc.grace = options_.grace;
  options.gc.interval = options_.grace / cycles_in_grace;
  node::ClusterOptions& cluster = options.cluster.emplace();
  cluster.cluster = sim_cluster_id;
  cluster.url = "http://" + machine.name + ":5000";
  cluster.peer = machine.name + ":5000";

  node::BucketOptions& bucket = options.bucket.emplace();
  bucket.node = machine.id.value();
  for (const auto& [name, store] : ports.stores) bucket.stores[name] = {};
  if (options_.sub_path) {
    maintenance::StoreOptions& route = options.sub_paths[std::string(sim_route)];
    route.grace = options.gc.grace;
    route.interval = options.gc.interval;
  }
  bucket.upload_lifetime = options_.grace;  // A pause can outlast it.
  bucket.orphan_scan_interval = options_.grace / 2;
  bucket.cleanup_interval = std::chrono::seconds(5);
  bucket.storage.cache.max_bytes = options_.cache_bytes;
  bucket.storage.upload.part_size = blob::chunk_size;  // The largest layers then have two parts.
  if (options_.copies_views) bucket.min_copied_view_bytes = 0;
  bucket.log.timings = short_timings(options_);
  bucket.log.checkpoint_part_bytes = 16 * KiB;
  bucket.log.on_stop = [this, name = machine.name](const Error& error) {
    stops_.push_back(name + " stopped: " + describe(error));
  };
}

void BucketCluster::disconnect(Machine& machine) {
  for (BucketClient& client : connections_.at(machine.name).clients) client.disconnect();
}

bool BucketCluster::sees_all(const Machine& machine) const {
  const auto status = machine.process->node->status();
  return status.members_alive == started() && status.metadata && status.metadata->reachable;
}

void BucketCluster::heal() {
  network_.heal();
  for (BucketModel& service : services_) service.heal();
}

void BucketCluster::restart_failed() {
  for (std::size_t i = 0; i < size(); ++i) {
    if (start_error(i).empty()) continue;
    stop(i);
    start(i);
  }
}

std::vector<std::string> BucketCluster::compare_views() {
  constexpr io::Duration poll_interval = std::chrono::milliseconds(7);
  constexpr int max_attempts = 2000;
  constexpr std::size_t max_rows = 100'000;
  for (int attempt = 0; attempt < max_attempts; ++attempt, world_.run_for(poll_interval)) {
    std::vector<std::unique_ptr<meta::Snapshot>> views;
    for (std::size_t i = 0; i < size(); ++i) {
      auto view = node(i)->metadata().snapshot();
      if (view && (views.empty() || (*view)->revision() == views.front()->revision()))
        views.push_back(*std::move(view));
    }
    if (views.size() != size()) continue;
    std::vector<std::string> differences;
    const auto first = views.front()->range("", "", max_rows);
    for (std::size_t i = 1; i < size(); ++i) {
      const auto rows = views[i]->range("", "", max_rows);
      if (first && rows && std::ranges::equal(*first, *rows, same_row)) continue;
      differences.push_back("P3 violated: the views of node-1 and " + machines_[i].name + " differ at one revision");
    }
    return differences;
  }
  return {"the members' views never reach the same revision"};
}

}  // namespace hansa::sim
