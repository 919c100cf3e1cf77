// The interface through which all code obtains randomness. The production implementation uses the kernel's generator
// and is suitable for secrets. The simulator derives its stream from the seed. Thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"

namespace hansa::io {

class Random {
 public:
  virtual ~Random() = default;
  virtual void fill(Bytes out) = 0;

  std::uint64_t next();
  // Returns a uniformly distributed value in [0, bound). REQUIRES: bound > 0.
  std::uint64_t below(std::uint64_t bound);
  // Returns `bytes` random bytes as lower-case hexadecimal, for nonces, operation ids and session ids.
  std::string hex(std::size_t bytes);
};

}  // namespace hansa::io
