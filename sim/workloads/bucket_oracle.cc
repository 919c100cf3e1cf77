#include "sim/workloads/bucket_oracle.h"

#include <string>

#include "sim/workloads/fault_loop.h"

namespace hansa::sim {

void BucketOracle::run_all() {
  cluster_.start_all();
  if (!cluster_.wait_until_joined(std::chrono::minutes(1))) {
    violation("the cluster did not form before any fault was injected: " + cluster_.start_error(0));
    return;
  }
  SimRandom intervals = world_.random("faults");
  io::TaskScope scope(executor_);
  scope.spawn("client", work());
  run_with_faults(world_, scope, intervals, [this] { faults_.inject(); });
  auto problems = faults_.recover();
  if (problems.empty()) problems = faults_.replace_all(1);
  if (problems.empty()) run(world_, executor_, compare_all());
  for (const std::string& problem : problems) violation(problem);
}

}  // namespace hansa::sim
