#include "base/memory_limit.h"

#include <algorithm>
#include <atomic>
#include <cmath>

namespace hansa {
namespace {

// A limit belongs to the process, like its heap.
std::atomic<std::uint64_t> usable_memory = memory_for_full_caches;

}  // namespace

void set_memory_limit(std::optional<std::uint64_t> bytes) {
  usable_memory = std::clamp(bytes.value_or(memory_for_full_caches), memory_for_full_caches / max_cache_reduction,
                             memory_for_full_caches);
}

std::uint64_t cache_size_within_limit(std::uint64_t full) {
  const std::uint64_t usable = usable_memory;
  if (usable == memory_for_full_caches) return full;
  const double share = static_cast<double>(usable) / static_cast<double>(memory_for_full_caches);
  return static_cast<std::uint64_t>(std::ceil(static_cast<double>(full) * share));
}

}  // namespace hansa
