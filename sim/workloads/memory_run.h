// MemoryRun checks that the memory use of a cluster and the number of keys in etcd do not grow over time (P11).
//
// One client repeats every kind of request that allocates memory, always with new names and digests, while the network
// is partitioned at random. It pushes images, indexes, referrers and tags; abandons, cancels and repeats uploads;
// requests content that does not exist; and sends pushes that are rejected. After each epoch it deletes its tags and
// waits until garbage collection and all peer timeouts have finished.
//
// The measurement is the heap in use (mallinfo2) minus the contents of the simulated disks. No member crashes, because
// that would reset its memory. The heap is not measured under a sanitizer, which has its own allocator.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/sim_cluster.h"
#include "sim/workloads/answer.h"
#include "sim/workloads/image.h"

namespace hansa::sim {

struct MemoryOptions {
  std::size_t epochs = 7;
  std::size_t rounds = 200;  // Per epoch.
  bool partitions = true;
};

class MemoryRun {
 public:
  // REQUIRES: `cluster` is not started, and `grace` is its GC grace period, after which upload sessions also expire.
  MemoryRun(World& world, SimCluster& cluster, io::Duration grace, MemoryOptions options = {});

  // Starts the cluster, runs all epochs and checks the measurements.
  void run_all();

  const std::vector<std::string>& violations() const { return violations_; }
  std::uint64_t acknowledged() const { return acknowledged_; }  // Pushes.
  static std::uint64_t crashes() { return 0; }
  static bool can_measure_heap();  // False under a sanitizer.

 private:
  template <class T>
  using Request = std::function<io::Task<Result<T>>(registry::Registry&)>;
  template <class T>
  io::Task<Answer<T>> call(Request<T> action);

  io::Task<void> rounds();
  io::Task<bool> push(Image image, oci::RepositoryName repository);
  io::Task<void> leave_uploads(oci::RepositoryName repository);
  io::Task<void> request_missing_content();
  io::Task<void> delete_all_tags();
  void inject_faults();
  std::size_t heap_in_use();
  void check();
  void violation(const std::string& what);

  World& world_;
  SimCluster& cluster_;
  const io::Duration grace_;
  const MemoryOptions options_;
  SimExecutor executor_;
  SimRandom random_;
  SimRandom faults_;
  std::uint64_t fresh_ = 0;  // Counter for unique names.
  std::vector<oci::RepositoryName> repositories_;
  std::vector<std::size_t> in_use_;  // Heap bytes after each epoch.
  std::vector<std::size_t> keys_;    // etcd keys after each epoch.
  std::vector<std::string> violations_;
  std::uint64_t acknowledged_ = 0;
};

}  // namespace hansa::sim
