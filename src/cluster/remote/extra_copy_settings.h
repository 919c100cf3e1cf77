// The limits of a member's extra copies (remote_blobs.h), from cluster.extraCopies.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/bytes.h"
#include "base/io/clock.h"

namespace hansa::cluster {

struct ExtraCopySettings {
  std::uint64_t max_bytes = 10 * GiB;                 // 0 keeps no copies.
  io::Duration idle_time = std::chrono::minutes(10);  // An unused copy is removed after half of this to all of it.
  bool operator==(const ExtraCopySettings&) const = default;
};

}  // namespace hansa::cluster
