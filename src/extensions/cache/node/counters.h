// What a cache node counts for its metrics and heartbeats. All figures are totals since the process started.
#pragma once

#include <atomic>
#include <cstdint>

namespace hansa::cache {

struct Counters {
  // Reads of blobs, for clients and for other cache nodes.
  std::atomic<std::uint64_t> hits = 0;        // From the local disk.
  std::atomic<std::uint64_t> misses = 0;      // From a download, which may be shared.
  std::atomic<std::uint64_t> from_peers = 0;  // Streamed from the owner.
  std::atomic<std::uint64_t> bypasses = 0;    // Left to a store node.

  // Transfers that were begun, by their length in bytes.
  std::atomic<std::uint64_t> store_bytes = 0;
  std::atomic<std::uint64_t> peer_bytes = 0;
  std::atomic<std::uint64_t> peer_failures = 0;
};

}  // namespace hansa::cache
