// Adds more items than fit in one commit. Private to this module.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>

#include "catalog/catalog.h"

namespace hansa::accounts {

// Submits `plan(planning, batch, added)` for each batch of at most `size` items, and returns the sum of the numbers
// that the committed plans stored in `added`. After an error, the earlier batches stay committed.
template <class Item, class PlanBatch>
io::Task<Result<std::size_t>> add_in_batches(catalog::Catalog& catalog, std::span<const Item> items, std::size_t size,
                                             PlanBatch plan) {
  std::size_t total = 0;
  for (std::size_t first = 0; first < items.size(); first += size) {
    const auto batch = items.subspan(first, std::min(size, items.size() - first));
    std::size_t added = 0;
    catalog::Planner planner = [&](const catalog::Planning& planning) { return plan(planning, batch, added); };
    HANSA_CO_CHECK(co_await catalog.submit(std::move(planner)));
    total += added;
  }
  co_return total;
}

}  // namespace hansa::accounts
