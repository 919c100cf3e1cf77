// Runs one seed of a simulator workload and minimises failing runs.
//
//   SeedRun run{.workload = Workload::cluster, .seed = 42};
//   Outcome outcome = run_seed(run, false);
//   if (!outcome.violations.empty()) std::puts(command_of(minimise(run, fails)).c_str());
//
// Equal SeedRun values produce the same trace. All functions are single-threaded.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"

namespace hansa::sim {

// The kinds of fault that SeedRun::without can disable. Without "leases", every read passes a barrier.
inline constexpr std::string_view fault_kinds[] = {"crashes",  "disks",    "corruption", "churn",  "network", "etcd",
                                                   "versions", "restores", "clones",     "bucket", "leases",  "links"};

enum class Workload : std::uint8_t {
  node,       // Clients on one node (push_pull.h).
  cluster,    // Clients on a cluster (cluster_push_pull.h).
  oracle,     // One client, whose responses are compared with a reference registry (oracle_run.h).
  memory,     // One client that deletes all it creates; memory use must not grow (memory_run.h).
  bucket,     // Stateless nodes on a bucket (bucket_push_pull.h, or bucket_oracle.h for every fifth seed).
  placement,  // The cluster workload with zones and a number of replicas (placement_run.h).
};
// Returns the workload's name on the command line, where "node" is the default.
std::string_view to_string(Workload workload);

inline constexpr std::size_t max_members = 7;

struct SeedRun {
  Workload workload = Workload::node;
  std::uint64_t seed = 0;
  std::size_t members = 0;        // Cluster size; 0 picks a random one.
  std::size_t clients = 0;        // 0 uses the workload's default.
  std::size_t operations = 0;     // Per client; 0 uses the workload's default.
  std::set<std::string> without;  // Disabled entries of fault_kinds.
  bool busy = false;              // Adds the clients of busy_writers.h, except to the workloads `node` and `memory`.
};

struct Outcome {
  std::uint64_t trace = 0;
  std::uint64_t events = 0;
  std::uint64_t acknowledged = 0;  // Pushes, or requests in the oracle workload.
  std::uint64_t crashes = 0;
  std::uint64_t leased_reads = 0;
  std::uint64_t repeated_creates = 0;  // See BucketModel.
  std::uint64_t late_creates = 0;
  std::uint64_t rollout_pulls = 0;  // See ClusterPushPull.
  std::uint64_t redirects = 0;
  io::Duration time{};
  std::vector<std::string> violations;
};

// Runs the seed to completion. If `verbose` is set, the nodes log to standard error.
Outcome run_seed(const SeedRun& run, bool verbose);

// Returns the command line that reproduces the run.
std::string command_of(const SeedRun& run);

// Runs the seed and returns true if a checker reports a violation.
bool fails(const SeedRun& run);

using Fails = std::function<bool(const SeedRun&)>;

// Returns a run with fewer faults, members, operations and clients that still fails, possibly for a different reason.
// REQUIRES: fails(run).
SeedRun minimise(SeedRun run, const Fails& fails);

}  // namespace hansa::sim
