// Runs a cluster of a given size with production settings and without faults, first idle and then under a steady load,
// and measures what each node sends. The load is the same for every size, so what differs is the cost of the size.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "sim/workloads/traffic_meter.h"

namespace hansa::sim {

inline constexpr std::size_t scale_zones = 5;
inline constexpr std::size_t scale_replicas = 3;
inline constexpr int scale_pushes_per_second = 1;  // Images of a manifest, a config and two layers.
inline constexpr int scale_pulls_per_second = 20;

struct ScaleOptions {
  std::size_t nodes = 100;  // A multiple of scale_zones, so that all members have the same share.
  bool bucket = false;      // Stateless nodes with a commit log, instead of disks and etcd.
  // The length of each measurement. The default is the period in which a commit log's nodes renew their leases.
  io::Duration window = std::chrono::seconds(45);
  bool verbose = false;
};

// Per node and second.
struct FlowRate {
  double messages = 0;  // The mean of all nodes.
  double bytes = 0;
  double most_messages = 0;  // Of the busiest node.
};
using FlowRates = std::array<FlowRate, flow_count>;  // By Flow.

struct ReplicaBalance {
  std::size_t blobs = 0;
  std::size_t fewest_files = 0;  // On one member.
  std::size_t most_files = 0;
  // The run stores too few blobs for an even result. These are the smallest and the largest share of a member, relative
  // to the mean, that the cluster's layout gives to many more.
  double least_share = 0;
  double largest_share = 0;
};

struct ScaleFigures {
  std::size_t nodes = 0;
  io::Duration formed_in{};
  FlowRates idle;
  FlowRates loaded;
  std::optional<ReplicaBalance> balance;  // Not on a bucket.
  std::size_t status_bytes = 0;
  io::Duration status_cpu{};          // Real time, and therefore the only figure that differs between runs.
  std::uint64_t status_requests = 0;  // Those that one status causes, to peers and to the metadata service.
  std::uint64_t write_calls = 0;      // The peer calls of one manifest PUT while every node holds a read lease.
  io::Duration write_time{};
  std::vector<std::string> violations;
};

ScaleFigures measure_scale(const ScaleOptions& options);

}  // namespace hansa::sim
