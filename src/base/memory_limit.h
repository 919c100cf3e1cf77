// Fits the caches of a process into the memory limit of its container. Each cache names the size that it has without a
// limit, and they all shrink by the same factor.
//
// Thread safety: the functions may be called concurrently.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace hansa {

// With at least this many bytes of memory, the caches have their full sizes, which add up to about a quarter of it.
// Below it they shrink in proportion: a limit of 512 MiB turns a cache of 64 MiB into one of 16 MiB.
inline constexpr std::uint64_t memory_for_full_caches = 2 * GiB;
inline constexpr std::uint64_t max_cache_reduction = 16;  // No cache shrinks by more than this factor.

// `bytes` is nullopt if there is no limit. It applies to the caches that are created afterwards.
void set_memory_limit(std::optional<std::uint64_t> bytes);

// Returns the part of `full`, in any unit, that the limit allows. It is 0 only if `full` is.
std::uint64_t cache_size_within_limit(std::uint64_t full);

}  // namespace hansa
