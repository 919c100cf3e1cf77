// PullDemand measures how often each blob was requested from this node recently. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "base/io/time.h"
#include "base/mutex.h"
#include "base/oci/digest.h"

namespace hansa::cluster {

inline constexpr io::Duration demand_half_life = std::chrono::seconds(30);
inline constexpr std::size_t max_demand_entries = 10'000;

class PullDemand {
 public:
  // Adds a request for `bytes` of a blob of `size` bytes. Returns the recent demand in whole pulls, including this one.
  double add(const oci::Digest& digest, std::uint64_t bytes, std::uint64_t size, io::MonotonicTime now);

 private:
  struct Demand {
    double pulls = 0;
    io::MonotonicTime at;
    double pulls_at(io::MonotonicTime now) const;
  };
  Mutex mutex_;
  std::unordered_map<oci::Digest, Demand> demands_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
