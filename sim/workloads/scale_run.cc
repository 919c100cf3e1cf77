#include "sim/workloads/scale_run.h"

#include <algorithm>
#include <ctime>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>

#include "catalog/placement/placement.h"
#include "sim/bucket_cluster.h"
#include "sim/sim_cluster.h"
#include "sim/workloads/answer.h"
#include "sim/workloads/fault_loop.h"
#include "sim/workloads/image.h"
#include "sim/workloads/read_blob.h"

namespace hansa::sim {
namespace {

constexpr io::Duration scale_start_gap = std::chrono::milliseconds(20);  // Between the starts of two nodes.
constexpr io::Duration scale_wait_limit = std::chrono::minutes(1);
constexpr io::Duration scale_warm_up = std::chrono::seconds(5);
constexpr std::size_t scale_repositories = 10;
constexpr std::size_t projected_blobs_per_node = 500;
// The simulated layers are tiny. Each pull counts as this much traffic, so that members have new figures to publish.
constexpr std::uint64_t nominal_pull_bytes = 100 * MiB;

std::string zone_of_member(std::size_t index) {
  return "zone-" + std::to_string(index % scale_zones);
}

// Answers for /readyz, because simulated nodes have no HTTP server.
class ReadinessProber final : public cluster::UrlProber {
 public:
  io::Task<Result<cluster::ProbeAnswer>> probe(std::string url, cluster::ProbeConnection) override {
    constexpr int ok = 200;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(std::chrono::milliseconds(2)));
    co_return cluster::ProbeAnswer{.status = ok, .node = ids[url]};
  }
  std::map<std::string, std::string> ids;  // By client URL.
};

class ScaleRun {
 public:
  explicit ScaleRun(const ScaleOptions& options);
  ScaleFigures measure();

 private:
  struct Pushed {
    oci::RepositoryName repository;
    oci::Tag tag;
    Image image;
  };
  void configure(std::size_t i, node::Ports& ports, node::Options& options);
  bool form();
  bool poll_until(const std::function<bool()>& done);
  FlowRates measure_rates(const std::function<void(io::Duration)>& activity);
  void run_load(io::Duration duration);
  Pushed draw_push();
  io::Task<void> push(std::size_t i, Pushed what);
  io::Task<void> put_manifest(std::size_t i, Pushed what);
  io::Task<void> pull(std::size_t i, Pushed what);
  template <class T>
  bool expect(const Answer<T>& answer, std::string_view what);
  nlohmann::json status();
  void measure_status();
  bool pull_everywhere(const Pushed& what);
  void measure_write();
  void measure_balance();
  std::vector<std::string> members_with(const oci::Digest& digest);

  const ScaleOptions options_;
  World world_;
  SimExecutor clients_{world_, "clients"};
  SimRandom random_ = world_.random("scale");
  ReadinessProber prober_;
  std::deque<TrafficMeter> meters_;
  std::deque<io::Traffic> traffic_;
  std::unique_ptr<SimMembers> cluster_;
  std::vector<Pushed> pushed_;
  ScaleFigures figures_;
};

ScaleRun::ScaleRun(const ScaleOptions& options)
    : options_(options), world_({.max_events = 500'000'000}), meters_(options.nodes), traffic_(options.nodes) {
  if (options.bucket) {
    cluster_ = std::make_unique<BucketCluster>(
        world_, BucketClusterOptions{.nodes = options.nodes, .verbose = options.verbose});
  } else {
    cluster_ =
        std::make_unique<SimCluster>(world_, SimClusterOptions{.nodes = options.nodes, .verbose = options.verbose});
  }
  cluster_->customise([this](std::size_t i, node::Ports& ports, node::Options& node) { configure(i, ports, node); });
  figures_.nodes = options.nodes;
}

void ScaleRun::configure(std::size_t i, node::Ports& ports, node::Options& options) {
  if (options.bucket) {
    // BucketCluster shortens all periods, which would multiply the background traffic.
    node::Options production;
    production.cluster = options.cluster;
    production.bucket.emplace();
    production.bucket->node = options.bucket->node;
    production.bucket->stores = options.bucket->stores;
    production.bucket->log.on_stop = options.bucket->log.on_stop;
    options = std::move(production);
  } else {
    options.cluster->zone = zone_of_member(i);
    options.cluster->replicas = scale_replicas;
    prober_.ids[options.cluster->url] = cluster_->id(i).value();
    ports.url_prober = &prober_;
  }
  ports.traffic = &traffic_[i];
  meters_[i].attach(ports);
}

bool ScaleRun::poll_until(const std::function<bool()>& done) {
  for (const io::Duration end = world_.now() + scale_wait_limit; world_.now() < end;) {
    if (done()) return true;
    world_.run_for(std::chrono::milliseconds(500));
  }
  return false;
}

bool ScaleRun::form() {
  cluster_->start(0);
  cluster_->wait_until_ready(scale_wait_limit);
  // Stateless nodes that start together also renew their leases together, in fewer entries than they usually need.
  const io::Duration gap =
      options_.bucket ? options_.window / static_cast<std::int64_t>(options_.nodes) : scale_start_gap;
  for (std::size_t i = 1; i < options_.nodes; ++i) {
    world_.run_for(gap);
    cluster_->start(i);
  }
  const io::Duration last_start = world_.now();
  const bool joined = cluster_->wait_until_joined(scale_wait_limit);
  if (joined && poll_until([this] { return status().value("health", "") == "healthy"; })) {
    figures_.formed_in = world_.now() - last_start;
    return true;
  }
  figures_.violations.push_back(joined ? "the cluster is not healthy: " + status()["degraded"].dump()
                                       : "not all nodes have joined the cluster");
  for (std::size_t i = 0; i < options_.nodes; ++i) {
    if (!cluster_->ready(i)) figures_.violations.push_back("a node did not start: " + cluster_->start_error(i));
  }
  return false;
}

FlowRates ScaleRun::measure_rates(const std::function<void(io::Duration)>& activity) {
  activity(scale_warm_up);
  for (TrafficMeter& meter : meters_) meter.reset();
  const io::Duration began = world_.now();
  activity(options_.window);
  const double seconds = std::chrono::duration<double>(world_.now() - began).count();
  const auto nodes = static_cast<double>(options_.nodes);
  FlowRates rates;
  for (std::size_t flow = 0; flow < flow_count; ++flow) {
    for (const TrafficMeter& meter : meters_) {
      const FlowCount& count = meter[static_cast<Flow>(flow)];
      const double messages = static_cast<double>(count.messages) / seconds;
      rates[flow].messages += messages / nodes;
      rates[flow].bytes += static_cast<double>(count.bytes) / seconds / nodes;
      rates[flow].most_messages = std::max(rates[flow].most_messages, messages);
    }
  }
  return rates;
}

// Each request goes to a random node, as behind a load balancer, and does not wait for the previous one.
void ScaleRun::run_load(io::Duration duration) {
  constexpr io::Duration step = io::Duration(std::chrono::seconds(1)) / scale_pulls_per_second;
  io::TaskScope requests(clients_);
  for (std::int64_t n = 0; n < duration / step; ++n) {
    if (n % (scale_pulls_per_second / scale_pushes_per_second) == 0) {
      const auto node = random_.below(options_.nodes);
      requests.spawn("push", push(node, draw_push()));
    }
    if (!pushed_.empty()) {
      const Pushed& wanted = pushed_[random_.below(pushed_.size())];
      requests.spawn("pull", pull(random_.below(options_.nodes), wanted));
    }
    world_.run_for(step);
  }
  world_.run_until([&requests] { return requests.running() == 0; });
}

ScaleRun::Pushed ScaleRun::draw_push() {
  const std::string name = "app" + std::to_string(random_.below(scale_repositories));
  return {.repository = *oci::RepositoryName::parse(name),
          .tag = *oci::Tag::parse("v" + random_.hex(4)),
          .image = draw_unique_image(random_)};
}

template <class T>
bool ScaleRun::expect(const Answer<T>& answer, std::string_view what) {
  if (succeeded(answer)) return true;
  figures_.violations.push_back(std::string(what) + " failed: " + (answer ? describe(answer->error()) : "no answer"));
  return false;
}

io::Task<void> ScaleRun::push(std::size_t i, Pushed what) {
  for (const auto& blob : what.image.blobs) {
    io::MemorySource bytes(as_bytes(blob.second));
    std::function<io::Task<Result<void>>(registry::Registry&)> upload = [&](registry::Registry& registry) {
      return registry.push_blob(client(), what.repository, blob.first, bytes);
    };
    const auto uploaded = co_await cluster_->call<Result<void>>(i, std::move(upload));
    if (!expect(uploaded, "a blob push")) co_return;
  }
  co_await put_manifest(i, std::move(what));
}

io::Task<void> ScaleRun::put_manifest(std::size_t i, Pushed what) {
  registry::ManifestPush manifest;
  manifest.reference = what.tag;
  manifest.media_type = std::string(what.image.type);
  manifest.body = what.image.body;
  std::function<io::Task<Result<registry::ManifestPushed>>(registry::Registry&)> put =
      [&](registry::Registry& registry) { return registry.put_manifest(client(), what.repository, manifest); };
  const auto answer = co_await cluster_->call<Result<registry::ManifestPushed>>(i, std::move(put));
  if (expect(answer, "a manifest push")) pushed_.push_back(std::move(what));
}

io::Task<void> ScaleRun::pull(std::size_t i, Pushed what) {
  traffic_[i].add_sent(nominal_pull_bytes);
  std::function<io::Task<Result<registry::ManifestContent>>(registry::Registry&)> get =
      [&](registry::Registry& registry) { return registry.get_manifest(client(), what.repository, what.tag); };
  const auto manifest = co_await cluster_->call<Result<registry::ManifestContent>>(i, std::move(get));
  if (!expect(manifest, "a manifest pull")) co_return;
  std::function<io::Task<Result<std::string>>(registry::Registry&)> read = [&](registry::Registry& registry) {
    return read_blob(registry, client(), what.repository, what.image.config);
  };
  const auto config = co_await cluster_->call<Result<std::string>>(i, std::move(read));
  if (expect(config, "a blob pull") && sha256(**config) != what.image.config) {
    figures_.violations.emplace_back("a blob pull returned other bytes");
  }
}

nlohmann::json ScaleRun::status() {
  const auto shown = run(world_, cluster_->executor(0), cluster_->node(0)->cluster_status());
  return shown ? json_of(*shown) : nlohmann::json::object();
}

void ScaleRun::measure_status() {
  world_.run_for(io::Duration::zero());  // Background work that is due now would be counted.
  meters_[0].reset();
  const std::clock_t began = std::clock();
  const auto shown = run(world_, cluster_->executor(0), cluster_->node(0)->cluster_status());
  figures_.status_bytes = shown ? encode_fields(*shown).size() : 0;
  figures_.status_cpu = io::Duration(std::chrono::seconds(std::clock() - began)) / CLOCKS_PER_SEC;
  if (!shown) figures_.violations.push_back("the status failed: " + describe(shown.error()));
  for (std::size_t flow = 0; flow < flow_count; ++flow) {
    figures_.status_requests += meters_[0][static_cast<Flow>(flow)].messages;
  }
}

// Pulls once from every node, and returns true if all of them answered under a read lease.
bool ScaleRun::pull_everywhere(const Pushed& what) {
  std::vector<std::uint64_t> before;
  io::TaskScope requests(clients_);
  for (std::size_t i = 0; i < options_.nodes; ++i) {
    before.push_back(cluster_->leased_reads(i));
    requests.spawn("pull", pull(i, what));
  }
  world_.run_until([&requests] { return requests.running() == 0; });
  return std::ranges::all_of(std::views::iota(std::size_t{0}, options_.nodes),
                             [&](std::size_t i) { return cluster_->leased_reads(i) > before[i]; });
}

void ScaleRun::measure_write() {
  const Pushed known = pushed_.front();
  if (!poll_until([&] { return pull_everywhere(known); })) {
    figures_.violations.emplace_back("not every node takes a read lease");
  }
  for (TrafficMeter& meter : meters_) meter.reset();
  const io::Duration began = world_.now();
  run(world_, clients_, put_manifest(0, {known.repository, *oci::Tag::parse("latest"), known.image}));
  figures_.write_time = world_.now() - began;
  for (const TrafficMeter& meter : meters_) figures_.write_calls += meter[Flow::other_calls].messages;
}

// Returns the members whose blob store has the file, sorted by id.
std::vector<std::string> ScaleRun::members_with(const oci::Digest& digest) {
  const std::string file = SimCluster::file_of(digest);
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < options_.nodes; ++i) {
    if (cluster_->disk(i).has(file)) ids.push_back(cluster_->id(i).value());
  }
  std::ranges::sort(ids);
  return ids;
}

void ScaleRun::measure_balance() {
  const catalog::Placement placement(cluster_->node(0)->catalog().snapshot()->layout().value()->record);
  std::set<oci::Digest> digests;
  for (const Pushed& one : pushed_) {
    digests.insert(one.image.digest);
    for (const auto& blob : one.image.blobs) digests.insert(blob.first);
  }
  std::map<std::string, std::string> zones;
  for (std::size_t i = 0; i < options_.nodes; ++i) zones[cluster_->id(i).value()] = zone_of_member(i);
  const auto is_in_place = [&](const oci::Digest& digest) {
    const auto stored_on = members_with(digest);
    std::set<std::string> used;
    for (const std::string& id : stored_on) used.insert(zones[id]);
    return used.size() == scale_replicas && std::ranges::is_permutation(stored_on, placement.members_of(digest));
  };
  if (!poll_until([&] { return std::ranges::all_of(digests, is_in_place); })) {
    figures_.violations.emplace_back("not every blob ends up on exactly its members, each in another zone");
  }
  std::map<std::string, std::size_t> files;
  std::map<std::string, std::size_t> projected;
  for (const auto& member : zones) files[member.first] = projected[member.first] = 0;
  for (const oci::Digest& digest : digests) {
    for (const std::string& id : members_with(digest)) ++files[id];
  }
  for (std::size_t n = 0; n < projected_blobs_per_node * options_.nodes; ++n) {
    for (const std::string& id : placement.members_of(sha256(std::to_string(n)))) ++projected[id];
  }
  const auto stored = std::ranges::minmax(files | std::views::values);
  const auto shares = std::ranges::minmax(projected | std::views::values);
  constexpr double mean = projected_blobs_per_node * scale_replicas;
  figures_.balance = {.blobs = digests.size(),
                      .fewest_files = stored.min,
                      .most_files = stored.max,
                      .least_share = static_cast<double>(shares.min) / mean,
                      .largest_share = static_cast<double>(shares.max) / mean};
}

ScaleFigures ScaleRun::measure() {
  if (!form()) return figures_;
  figures_.idle = measure_rates([this](io::Duration duration) { world_.run_for(duration); });
  figures_.loaded = measure_rates([this](io::Duration duration) { run_load(duration); });
  if (pushed_.empty()) return figures_;
  measure_status();
  measure_write();
  if (!options_.bucket) measure_balance();
  return figures_;
}

}  // namespace

ScaleFigures measure_scale(const ScaleOptions& options) {
  return ScaleRun(options).measure();
}

}  // namespace hansa::sim
