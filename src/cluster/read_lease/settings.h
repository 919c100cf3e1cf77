// The settings and the statistics of read leases (docs/design/read-leases.md).
#pragma once

#include <chrono>
#include <cstdint>

#include "base/io/clock.h"
#include "catalog/records/member_records.h"

namespace hansa::read_lease {

struct Settings {
  // The length of this node's leases, at most catalog::max_read_lease. With 0 the node takes none, but it still
  // respects those of other nodes.
  io::Duration span = catalog::default_read_lease;
  // The node registers as a reader once this many reads arrive within five spans. A registration costs two commits and
  // slows down all writes a little, which a few barriers do not outweigh.
  std::uint64_t reads_to_register = 8;
  io::Duration idle_limit = std::chrono::seconds(30);  // The node ends its registration after this long without reads.
};

// Returns how many events that are at least `interval` apart can happen during one lease of this node. Like the other
// nodes, it assumes that the lease lasts a tenth longer than its span.
inline std::uint64_t most_events_per_lease(const Settings& settings, io::Duration interval) {
  return static_cast<std::uint64_t>((settings.span + settings.span / 10) / interval) + 1;
}

// Counters are totals since the node started.
struct Statistics {
  bool held = false;                // This node has a lease now.
  std::uint64_t readers = 0;        // Registered readers in the cluster, including revoked ones.
  std::uint64_t reads = 0;          // Reads that began under a lease.
  std::uint64_t waits = 0;          // Writes and answers that waited for other readers.
  io::Duration waited{};            // The total time of those waits.
  std::uint64_t expired_waits = 0;  // Waits that ended because the lease of a silent reader had run out.
  std::uint64_t revocations = 0;    // Readers that this node revoked.
};

}  // namespace hansa::read_lease
