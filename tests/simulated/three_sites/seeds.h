// Runs a scenario for the seeds in HANSA_SEEDS, such as 7 or 1-500. HANSA_TRACE=1 prints the steps, and 2 also the
// logs.
#pragma once

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "tests/simulated/three_sites/deployment.h"

namespace hansa::three_sites {

inline std::string setting(const char* name, const char* otherwise) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : otherwise;
}

inline Trace wanted_trace() {
  return static_cast<Trace>(std::stoi(setting("HANSA_TRACE", "0")));
}

// Reports each Violation as a failure of the test.
inline void for_each_seed(const char* default_seeds, const std::function<void(std::uint64_t)>& scenario) {
  const std::string seeds = setting("HANSA_SEEDS", default_seeds);
  const std::uint64_t last = std::stoull(seeds.substr(seeds.contains('-') ? seeds.find('-') + 1 : 0));
  for (std::uint64_t seed = std::stoull(seeds); seed <= last; ++seed) {
    try {
      scenario(seed);
    } catch (const Violation& violation) {
      ADD_FAILURE() << fmt::format("seed {0}: {1}\nRepeat it with HANSA_SEEDS={0} HANSA_TRACE=1.", seed,
                                   violation.what());
    }
  }
}

}  // namespace hansa::three_sites
