#include "sim/seed_run.h"

#include <algorithm>
#include <array>
#include <concepts>

#include "sim/workloads/bucket_oracle.h"
#include "sim/workloads/bucket_push_pull.h"
#include "sim/workloads/cluster_push_pull.h"
#include "sim/workloads/memory_run.h"
#include "sim/workloads/oracle_run.h"
#include "sim/workloads/placement_run.h"
#include "sim/workloads/push_pull.h"

namespace hansa::sim {
namespace {

constexpr int cycles_in_grace = 8;
constexpr std::uint64_t memory_run_max_events = 1'000'000'000;

template <class Work>
void collect_workload_results(Outcome& outcome, const Work& workload) {
  outcome.acknowledged = workload.acknowledged();
  outcome.crashes = workload.crashes();
  outcome.violations = workload.violations();
  if constexpr (std::derived_from<Work, ClusterPushPull>) {
    outcome.rollout_pulls = workload.rollout_pulls();
    outcome.redirects = workload.redirects();
  }
}

// Called last, so that the totals include the shutdown.
void collect_world_totals(Outcome& outcome, const World& world) {
  outcome.trace = world.trace();
  outcome.events = world.events();
  outcome.time = world.now();
}

// A quarter of the runs have no leases, so that barriers are still tested for every kind of read.
ReadLeases draw_read_leases(const SeedRun& run, const World& world) {
  constexpr std::array<int, 4> lengths_ms = {0, 400, 1000, 2000};
  auto draw = world.random("read leases");
  if (run.without.contains("leases")) return {.settings = {.span = {}}};
  // The clients read far less than real ones. A short idle limit makes readers leave and register again.
  return {.settings = {.span = std::chrono::milliseconds(drawn_from(lengths_ms, draw)),
                       .reads_to_register = 1,
                       .idle_limit = std::chrono::seconds(draw.one_in(4) ? 3 : 30)},
          .differ = draw.one_in(4)};
}

// `make_workload(cluster)` constructs the workload.
template <class MakeWorkload>
Outcome run_with(const SeedRun& run, World& world, const SimClusterOptions& options, MakeWorkload make_workload) {
  Outcome outcome;
  {
    SimCluster cluster(world, options);
    cluster.set_read_leases(draw_read_leases(run, world));
    cluster.set_busy(run.busy);
    auto workload = make_workload(cluster);
    workload.run_all();
    collect_workload_results(outcome, workload);
    outcome.leased_reads = cluster.leased_reads();
    for (const auto& key : cluster.versions().dropped()) {
      outcome.violations.push_back("P12 violated: an older member dropped a newer member's field from " + key);
    }
  }
  collect_world_totals(outcome, world);
  return outcome;
}

void set_grace(node::Options& options, io::Duration grace) {
  options.gc.grace = grace;
  options.gc.interval = grace / cycles_in_grace;
}

// Uses three members in most runs and one to seven in the others. Some runs use an old etcd or mix two versions of
// Hansa.
template <class MakeWorkload>
Outcome run_on_cluster(const SeedRun& run, World& world, SimRandom& draw, io::Duration grace, bool verbose,
                       MakeWorkload make_workload) {
  const bool mixed = !run.without.contains("versions");
  SimClusterOptions options;
  options.nodes = draw.one_in(3) ? draw.between(1, max_members) : 3;
  if (run.members != 0) options.nodes = run.members;
  options.verbose = verbose;
  options.mixed_versions = mixed && world.random("versions of members").one_in(4);
  set_grace(options.node, grace);
  const bool old = draw.one_in(4);
  return run_with(run, world, options, [&](SimCluster& cluster) {
    if (old) cluster.etcd().version = "3.4.23";
    return make_workload(cluster);
  });
}

Outcome run_cluster(const SeedRun& run, bool verbose) {
  World world({.seed = run.seed, .order = Order::between_executors});
  auto draw = world.random("cluster");
  // With the shorter grace period a tick lasts half a second, so pauses and slow commits span several ticks.
  const io::Duration grace = draw.one_in(2) ? std::chrono::seconds(4) : std::chrono::seconds(40);
  ClusterPushPullOptions work;
  if (run.clients != 0) work.clients = run.clients;
  if (run.operations != 0) work.operations = run.operations;
  // A third of the runs have full links. A quarter of those have no other fault, so that more can be checked.
  auto links = world.random("full links");
  work.full_links = links.one_in(3) && !run.without.contains("links");
  const bool only_links = work.full_links && links.one_in(4);
  const auto has = [&](const std::string& kind) { return !only_links && !run.without.contains(kind); };
  work.crashes = has("crashes");
  work.disk_faults = has("disks");
  work.corruption = has("corruption");
  work.churn = has("churn");
  work.partitions = has("network");
  work.etcd_faults = has("etcd");
  if (run.workload == Workload::placement) {
    SeedRun sized = run;
    const std::size_t drawn = draw.between(min_placement_members, min_placement_members + (draw.one_in(3) ? 2 : 0));
    sized.members = run.members == 0 ? drawn : std::max(run.members, min_placement_members);
    return run_on_cluster(sized, world, draw, grace, verbose,
                          [&](SimCluster& cluster) { return PlacementRun(world, cluster, grace, work); });
  }
  return run_on_cluster(run, world, draw, grace, verbose,
                        [&](SimCluster& cluster) { return ClusterPushPull(world, cluster, grace, work); });
}

// The grace period is longer than the run, so nothing is garbage-collected.
Outcome run_oracle(const SeedRun& run, bool verbose) {
  World world({.seed = run.seed, .order = Order::between_executors});
  auto draw = world.random("cluster");
  OracleOptions work;
  if (run.operations != 0) work.operations = run.operations;
  work.restores = !run.without.contains("restores") && !run.busy;
  work.clones = !run.without.contains("clones");
  work.crashes = !run.without.contains("crashes");
  work.partitions = !run.without.contains("network");
  work.etcd_faults = !run.without.contains("etcd");
  return run_on_cluster(run, world, draw, std::chrono::hours(24), verbose,
                        [&](SimCluster& cluster) { return OracleRun(world, cluster, work); });
}

// The caches are small, so that they reach their limits long before the run ends.
Outcome run_memory(const SeedRun& run, bool verbose) {
  constexpr std::size_t small = 64UL * 1024;
  constexpr io::Duration grace = std::chrono::seconds(4);
  World world({.seed = run.seed, .order = Order::between_executors, .max_events = memory_run_max_events});
  SimClusterOptions options;
  options.verbose = verbose;
  set_grace(options.node, grace);
  options.node.manifest_cache = small;
  options.node.history_bytes = small;
  MemoryOptions work;
  if (run.operations != 0) work.rounds = run.operations;
  work.partitions = !run.without.contains("network");
  return run_with(run, world, options, [&](SimCluster& cluster) { return MemoryRun(world, cluster, grace, work); });
}

BucketClusterOptions draw_bucket_cluster(SimRandom& draw) {
  constexpr std::size_t max_nodes = 4;
  constexpr std::array<std::uint64_t, 3> cache_sizes = {0, 100 * KiB, 1 * MiB};
  return {.nodes = draw.one_in(3) ? draw.between(1, max_nodes) : 3,
          .grace = std::chrono::seconds(draw.one_in(4) ? 40 : 4),
          .log_in_table = draw.one_in(3),
          .sub_path = draw.one_in(4),
          .cache_bytes = drawn_from(cache_sizes, draw),
          .checkpoint_entries = draw.one_in(4) ? 200 : draw.between(4, 20),
          .retention = std::chrono::milliseconds(draw.below(1500))};
}

Outcome run_bucket(const SeedRun& run, bool verbose) {
  constexpr std::uint64_t oracle_every = 5;
  constexpr std::size_t oracle_operations = 50;
  World world({.seed = run.seed, .order = Order::between_executors});
  auto draw = world.random("cluster");
  const bool oracle = run.seed % oracle_every == 0;
  BucketClusterOptions options = draw_bucket_cluster(draw);
  options.copies_views = run.seed % 3 == 0;
  options.verbose = verbose;
  if (run.members != 0) options.nodes = run.members;
  if (oracle) {  // The reference registry has no garbage collection and only one store.
    options.grace = std::chrono::hours(24);
    options.sub_path = false;
  }
  BucketPushPullOptions work{.faults = {.crashes = !run.without.contains("crashes"),
                                        .disks = !run.without.contains("disks"),
                                        .network = !run.without.contains("network"),
                                        .bucket = !run.without.contains("bucket")}};
  if (oracle) work.operations = oracle_operations;
  if (run.clients != 0) work.clients = run.clients;
  if (run.operations != 0) work.operations = run.operations;
  Outcome outcome;
  {
    BucketCluster cluster(world, options);
    cluster.set_read_leases(draw_read_leases(run, world));
    cluster.set_busy(run.busy);
    const auto run_workload = [&outcome](auto workload) {
      workload.run_all();
      collect_workload_results(outcome, workload);
    };
    if (oracle) {
      run_workload(BucketOracle(world, cluster, work.operations, work.faults));
    } else {
      run_workload(BucketPushPull(world, cluster, work));
    }
    for (const BucketModel& service : cluster.services()) {
      outcome.repeated_creates += service.repeated_creates();
      outcome.late_creates += service.late_creates();
    }
    outcome.leased_reads = cluster.leased_reads();
  }
  collect_world_totals(outcome, world);
  return outcome;
}

Outcome run_node(const SeedRun& run, bool verbose) {
  World world({.seed = run.seed, .order = Order::between_executors});
  auto draw = world.random("node");
  node::Options options;
  options.root = "/data";
  options.gc.grace = std::chrono::seconds(4);
  options.gc.interval = std::chrono::seconds(2);
  if (draw.one_in(3)) options.verify_every = {};
  add_history(options);
  PushPullOptions work{.grace = options.gc.grace};
  if (run.clients != 0) work.clients = run.clients;
  if (run.operations != 0) work.operations = run.operations;
  work.crashes = !run.without.contains("crashes");
  work.disk_faults = !run.without.contains("disks");
  work.corruption = !run.without.contains("corruption");
  SimNode node(world, "node-1", options, verbose);
  Outcome outcome;
  auto started = node.start();
  if (!started) {
    outcome.violations.push_back(describe(started.error()));
    return outcome;
  }
  PushPull workload(world, node, work);
  workload.run_all();
  if (node.running()) node.stop();
  collect_workload_results(outcome, workload);
  collect_world_totals(outcome, world);
  return outcome;
}

// Sets the field to the smallest value in [1, limit) with which the run still fails, if there is one.
void shrink(SeedRun& run, const Fails& fails, std::size_t SeedRun::* number, std::size_t limit) {
  SeedRun smaller = run;
  for (std::size_t n = 1; n < limit; ++n) {
    smaller.*number = n;
    if (!fails(smaller)) continue;
    run = std::move(smaller);
    return;
  }
}

}  // namespace

std::string_view to_string(Workload workload) {
  switch (workload) {
    case Workload::node: return "node";
    case Workload::cluster: return "cluster";
    case Workload::oracle: return "oracle";
    case Workload::memory: return "memory";
    case Workload::bucket: return "bucket";
    case Workload::placement: return "placement";
  }
  return "";
}

Outcome run_seed(const SeedRun& run, bool verbose) {
  switch (run.workload) {
    case Workload::node: return run_node(run, verbose);
    case Workload::cluster:
    case Workload::placement: return run_cluster(run, verbose);
    case Workload::oracle: return run_oracle(run, verbose);
    case Workload::memory: return run_memory(run, verbose);
    case Workload::bucket: return run_bucket(run, verbose);
  }
  return {};
}

std::string command_of(const SeedRun& run) {
  std::string command = "./dev sim ";
  if (run.workload != Workload::node) command += "--" + std::string(to_string(run.workload)) + " ";
  if (run.busy) command += "--busy ";
  command += "--seeds 1 --from " + std::to_string(run.seed);
  if (run.members != 0) command += " --members " + std::to_string(run.members);
  if (run.clients != 0) command += " --clients " + std::to_string(run.clients);
  if (run.operations != 0) command += " --operations " + std::to_string(run.operations);
  for (const auto& kind : run.without) command += " --without " + kind;
  return command + " --trace";
}

bool fails(const SeedRun& run) {
  return !run_seed(run, false).violations.empty();
}

SeedRun minimise(SeedRun run, const Fails& fails) {
  for (const auto kind : fault_kinds) {
    SeedRun smaller = run;
    if (smaller.without.insert(std::string(kind)).second && fails(smaller)) run = std::move(smaller);
  }
  std::size_t clients = 1;
  std::size_t operations = 0;
  switch (run.workload) {
    case Workload::node:
      clients = PushPullOptions{}.clients;
      operations = PushPullOptions{}.operations;
      break;
    case Workload::cluster:
    case Workload::placement:
      clients = ClusterPushPullOptions{}.clients;
      operations = ClusterPushPullOptions{}.operations;
      break;
    case Workload::oracle: operations = OracleOptions{}.operations; break;
    case Workload::memory: operations = MemoryOptions{}.rounds; break;
    case Workload::bucket:
      clients = BucketPushPullOptions{}.clients;
      operations = BucketPushPullOptions{}.operations;
      break;
  }
  if (run.workload != Workload::node && run.workload != Workload::memory) {
    shrink(run, fails, &SeedRun::members, run.members != 0 ? run.members : max_members + 1);
  }
  shrink(run, fails, &SeedRun::operations, run.operations != 0 ? run.operations : operations);
  shrink(run, fails, &SeedRun::clients, run.clients != 0 ? run.clients : clients);
  return run;
}

}  // namespace hansa::sim
