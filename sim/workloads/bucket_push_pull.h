// BucketPushPull runs ClusterClients on stateless nodes under the faults of bucket_faults.h. One more client deletes
// blobs and pushes them again while they are being collected.
//
// In addition to the checks of the clients, the workload checks the following (see docs/design/promises.md):
// - A bucket has the content of a push when it is acknowledged (P1).
// - Everything that a repository contains has a sound object record, whose object has not been deleted (P1, P5).
// - All views are equal, and no node stops or raises an alarm.
// - New nodes with empty disks serve every acknowledged image.
// - In the end, the buckets contain only referenced objects and no multipart upload (P7).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/workloads/bucket_faults.h"
#include "sim/workloads/cluster_clients.h"

namespace hansa::sim {

struct BucketPushPullOptions {
  std::size_t clients = 4;
  std::size_t operations = 14;  // Per client.
  BucketFaultKinds faults = {};
};

class BucketPushPull final : public ClusterClients {
 public:
  // REQUIRES: `cluster` is not started.
  BucketPushPull(World& world, BucketCluster& cluster, BucketPushPullOptions options);

  // Starts the cluster, runs the workload, heals all faults and runs the checks.
  void run_all();

 private:
  void check_durable(Client& client, const oci::Digest& digest, io::Duration began, bool was_short) override;
  io::Task<void> push_collected_blobs(Client& client);
  io::Task<void> audit_loop(Client& client);
  // Checks the objects of `contents`, which are given as "repository@digest", in the current view of the member.
  io::Task<void> audit(std::size_t member, std::set<std::string> contents);
  // Reports the problems as violations, and returns true if there are none.
  bool expect_none(const std::vector<std::string>& problems);
  void check_all();
  std::vector<std::string> find_garbage();
  void check_collected();

  BucketCluster& cluster_;
  const BucketPushPullOptions options_;
  BucketFaultInjector faults_;
  std::map<std::string, oci::Digest> digests_;  // Of the objects' contents, by key.
};

}  // namespace hansa::sim
