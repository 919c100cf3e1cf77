// Changes more account records than fit in one commit. The functions fail as Catalog::submit() does.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/plan/plan.h"
#include "extensions/accounts/account_edit.h"
#include "extensions/accounts/records.h"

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
    HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner)));
    total += added;
  }
  co_return total;
}

// Passes each record below `prefix` in the local view to `change`, and stores those for which it returns true, one page
// per commit. `change` may see a record several times. Returns the ids of the stored records.
template <class Record>
io::Task<Result<std::vector<std::string>>> update_records(catalog::Catalog& catalog, std::string_view prefix,
                                                          std::function<bool(Record&)> change) {
  std::vector<std::string> changed;
  std::vector<std::string> in_page;
  catalog::RecordScan pages(prefix, max_keys_per_edit);
  catalog::RecordScan attempt = pages;  // The planner may run several times for one page.
  const catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    attempt = pages;
    HANSA_TRY(const auto page, attempt.next(planning.view));
    in_page.clear();
    meta::Commit commit = catalog::empty_commit(planning);
    for (const meta::KeyValue& stored : page) {
      HANSA_TRY(Record record, catalog::decode<Record>(stored.value));
      if (!change(record)) continue;
      in_page.push_back(record.id);
      catalog::replace_record(commit, stored.key, stored.mod, record);
    }
    return catalog::plan_of(std::move(commit));
  };
  for (; !pages.done(); pages = attempt) {
    HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(planner, catalog::Weight::heavy));
    changed.insert(changed.end(), in_page.begin(), in_page.end());
  }
  co_return changed;
}

}  // namespace hansa::accounts
