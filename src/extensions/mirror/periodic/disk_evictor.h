// DiskEvictor keeps this node's disk from running full of copies that were fetched on demand (ADR 107). It evicts the
// least recently pulled ones when the disk is short or a writer asks for space. Every member does so for its own disk,
// without a leader: members choose the same victims, and an eviction that comes second changes nothing.
//
// Thread safety: use it on one executor. The ports and counters must outlive it. REQUIRES: Ports::space is set.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "catalog/plan/plan_eviction.h"
#include "extensions/mirror/periodic/counter_table.h"
#include "extensions/mirror/periodic/inventory.h"
#include "extensions/mirror/periodic/periodic.h"
#include "registry/plane/space_requests.h"

namespace hansa::mirror::periodic {

// Returns the bytes that should be available on the disk, if `evictable` more could be. A request that would not fit
// even then is ignored, so that one oversized blob does not empty the cache.
std::uint64_t wanted_free(const registry::DiskLevel& level, std::uint64_t evictable,
                          std::span<const std::uint64_t> requests);

class DiskEvictor {
 public:
  DiskEvictor(const Ports& ports, CounterTable& counters) : ports_(ports), counters_(counters) {}
  // These end when they are cancelled.
  io::Task<void> run();
  io::Task<void> sweep_records();
  io::Task<void> report_evictable();  // For the alerts, which must not take a disk with copies for a full one.

 private:
  // Returns the capacity for registry::SpaceRequests::end_round().
  io::Task<Result<std::optional<std::uint64_t>>> round(std::vector<std::uint64_t> requests);
  io::Task<Result<void>> release_deleted_copies(const Upstreams& upstreams);
  io::Task<Result<void>> evict_until(const Inventory& copies, std::span<const Victim> victims, std::uint64_t wanted);
  io::Task<Result<void>> evict(const Candidate& victim, std::uint64_t bytes);
  io::Task<Result<void>> release(catalog::DeletedCopy copy);

  const Ports& ports_;
  CounterTable& counters_;
  io::MonotonicTime next_scan_;  // Only a request causes an earlier one.
};

}  // namespace hansa::mirror::periodic
