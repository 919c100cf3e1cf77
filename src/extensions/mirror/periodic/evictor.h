// Evictor keeps the mirrored content of each upstream within its size limit. Every node measures, and the leader of the
// task "evict" deletes. The leadership is taken only when there is something to delete.
//
// Thread safety: use it from one coroutine. The ports and counters must outlive it.
#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <string>

#include "catalog/jobs/runner.h"
#include "extensions/mirror/periodic/counter_table.h"
#include "extensions/mirror/periodic/inventory.h"
#include "extensions/mirror/periodic/periodic.h"

namespace hansa::mirror::periodic {

inline constexpr std::size_t max_evictions_per_round = 1000;  // Manifests per upstream. Each takes one commit.

inline constexpr int pause_per_scan_time = 20;  // A large registry spends at most a twentieth of one thread on scans.

// Adds to catalog::plan_evict() the check that no tag has arrived since the scan.
Result<catalog::Plan> plan_evict_manifest(const catalog::Planning& planning, const Candidate& victim,
                                          const std::optional<catalog::TaskLeadership>& task);
void count_eviction(CounterTable& counters, const Candidate& victim, std::uint64_t bytes);

class Evictor {
 public:
  Evictor(const Ports& ports, CounterTable& counters);
  io::Task<void> run(io::Duration interval);  // Ends when it is cancelled.

 private:
  io::Task<bool> pause(io::Duration duration);
  io::Task<Result<void>> round(jobs::Round& job);
  // Returns true if some upstream has victims.
  io::Task<Result<bool>> measure(const Upstreams& upstreams, Inventories& inventories);
  io::Task<Result<void>> evict(const std::string& upstream, const Inventory& inventory, catalog::TaskLeadership task);

  const Ports& ports_;
  CounterTable& counters_;
  meta::Revision led_ = 0;  // The create revision of this node's latest leadership.
  // What the latest round saw, if it found nothing to evict.
  std::shared_ptr<const Upstreams> settled_upstreams_;
  meta::Revision settled_revision_ = 0;
  io::Duration scan_time_{};      // Of the latest round.
  std::set<std::string> warned_;  // The upstreams whose limit cannot be met.
};

}  // namespace hansa::mirror::periodic
