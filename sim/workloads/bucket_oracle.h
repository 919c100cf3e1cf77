// BucketOracle runs an OracleClient on stateless nodes under the faults of bucket_faults.h. In the end it compares all
// content through a new node with an empty disk.
#pragma once

#include <cstddef>

#include "sim/workloads/bucket_faults.h"
#include "sim/workloads/oracle_client.h"

namespace hansa::sim {

class BucketOracle final : public OracleClient {
 public:
  // REQUIRES: `cluster` is not started and has a single store.
  BucketOracle(World& world, BucketCluster& cluster, std::size_t operations, BucketFaultKinds faults)
      : OracleClient(world, cluster, operations), cluster_(cluster), faults_(world, cluster, faults, crashes_) {}

  void run_all();

 private:
  BucketCluster& cluster_;
  BucketFaultInjector faults_;
};

}  // namespace hansa::sim
