// SimRandom is a deterministic pseudo-random stream that depends only on its seed. It is not suitable for secrets.
//
// Thread safety: all methods are thread-safe, but the order of draws then depends on thread scheduling.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string_view>

#include "base/io/random.h"
#include "base/mutex.h"

namespace hansa::sim {

// Scrambles the bits of a number, so that similar inputs give unrelated outputs.
std::uint64_t mix(std::uint64_t value);
// Returns the seed of a named stream. Streams are independent, so extra draws from one do not change the others.
// Changing a name changes every run that uses the stream, which invalidates sim/regressions.txt.
std::uint64_t derive_seed(std::uint64_t seed, std::string_view name);

class SimRandom final : public io::Random {
 public:
  explicit SimRandom(std::uint64_t seed) : state_(seed) {}
  SimRandom(std::uint64_t seed, std::string_view name) : state_(derive_seed(seed, name)) {}

  void fill(Bytes out) override;
  // Returns true with probability 1/n. REQUIRES: n > 0.
  bool one_in(std::uint64_t n) { return below(n) == 0; }
  // Returns a uniformly distributed number in [low, high].
  std::uint64_t between(std::uint64_t low, std::uint64_t high);

 private:
  Mutex mutex_;
  std::uint64_t state_;
};

// Returns a random element. REQUIRES: `elements` is not empty.
template <class Elements>
const auto& drawn_from(const Elements& elements, SimRandom& random) {
  return *std::next(elements.begin(), static_cast<std::ptrdiff_t>(random.below(elements.size())));
}

}  // namespace hansa::sim
