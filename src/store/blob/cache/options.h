// The limits of a blob::Cache (cache.h).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "base/oci/digest.h"

namespace hansa::blob {

struct CacheOptions {
  std::uint64_t max_bytes = 10 * GiB;  // Zero disables the cache.
  std::size_t max_files = 100'000;
  // The cache shrinks to keep this many bytes of its disk free, but at most a quarter of the disk.
  std::uint64_t min_free_bytes = 1 * GiB;
  std::uint64_t reserved_bytes = 0;  // It also leaves this many bytes free, whatever the size of the disk.
  io::Duration verify_every = std::chrono::hours(24);  // How long a verified chunk of a cached file is trusted.
  // Returns true for a new blob that is evicted first unless it is in use. It must be thread-safe, and may be null.
  std::function<bool(const oci::Digest&)> is_secondary = nullptr;
};

}  // namespace hansa::blob
