// Incremental SHA-256, used for the checksum at the end of a snapshot. Not thread-safe.
#pragma once

#include <memory>
#include <string>

#include "base/bytes.h"

namespace hansa::crypto {

inline constexpr std::size_t sha256_bytes = 32;

class Sha256 {
 public:
  Sha256();
  ~Sha256();
  Sha256(const Sha256&) = delete;
  Sha256& operator=(const Sha256&) = delete;
  void add(ConstBytes bytes);
  std::string finish();  // Returns the raw 32-byte hash. Do not call add() afterwards.

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace hansa::crypto
