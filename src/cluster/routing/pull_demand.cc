#include "cluster/routing/pull_demand.h"

#include <algorithm>
#include <cmath>

namespace hansa::cluster {

double PullDemand::Demand::pulls_at(io::MonotonicTime now) const {
  return pulls * std::exp2(-std::chrono::duration<double>(now - at) / std::chrono::duration<double>(demand_half_life));
}

double PullDemand::add(const oci::Digest& digest, std::uint64_t bytes, std::uint64_t size, io::MonotonicTime now) {
  const MutexLock guard(mutex_);
  if (demands_.size() >= max_demand_entries) {
    std::erase_if(demands_, [now](const auto& one) { return one.second.pulls_at(now) <= 1; });
    // Forgetting is safe, and cheaper than another pass for each request. A hot blob is soon noticed again.
    if (demands_.size() > max_demand_entries / 2) demands_.clear();
  }
  Demand& demand = demands_.try_emplace(digest, Demand{.pulls = 0, .at = now}).first->second;
  const double share = bytes >= size ? 1 : static_cast<double>(bytes) / static_cast<double>(size);
  demand = {.pulls = demand.pulls_at(now) + share, .at = now};
  return demand.pulls;
}

}  // namespace hansa::cluster
