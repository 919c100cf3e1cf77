// Reads the content of all caches from the view, and plans their eviction.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "extensions/mirror/periodic/eviction_plan.h"
#include "extensions/mirror/periodic/periodic.h"
#include "extensions/mirror/settings.h"

namespace hansa::mirror::periodic {

// The most manifests of one upstream that a scan counts. Each takes about 2 KB of memory.
inline constexpr std::size_t max_inventory_manifests = 200'000;

struct Inventory {
  std::vector<Candidate> candidates;
  EvictionPlan plan;
};
using Inventories = std::map<std::string, Inventory>;  // By upstream::Client::name(), for every configured upstream.

// Scans on a pool thread, with a short snapshot for each page. Upstreams with one name share the sum of their limits.
io::Task<Result<Inventories>> take_inventory(catalog::Catalog& catalog, const Upstreams& upstreams,
                                             LastPull last_pull = nullptr);
// Scans likewise for a short disk. The victims are all copies of all upstreams that can be fetched again on demand.
io::Task<Result<Inventory>> list_cached_copies(catalog::Catalog& catalog, const Upstreams& upstreams,
                                               LastPull last_pull);

}  // namespace hansa::mirror::periodic
