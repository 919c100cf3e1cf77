// Helpers with which planners read and write account records. For this module and for the extension `users`.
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

// Returns nullopt if the key is absent.
template <class Record>
Result<std::optional<Record>> find_record(catalog::Snapshot& view, std::string_view key) {
  HANSA_TRY(const auto stored, view.get(key));
  if (stored == nullptr) return std::optional<Record>();
  HANSA_TRY(Record record, decode<Record>(stored->value));
  return std::optional(std::move(record));
}

// Like find_record(), but `commit` then applies only if the key has not changed since.
template <class Record>
Result<std::optional<Record>> find_for_update(catalog::Snapshot& view, const std::string& key, meta::Commit& commit) {
  HANSA_TRY(const meta::Revision mod, view.mod_of(key));
  commit.compares.push_back({.key = key, .equals = mod});
  return find_record<Record>(view, key);
}

// Like find_for_update(), for a record that one commit changes several times. If `commit` already writes the key, that
// value is removed from it and returned.
template <class Record>
Result<std::optional<Record>> take_for_update(catalog::Snapshot& view, const std::string& key, meta::Commit& commit) {
  const auto written = std::ranges::find(commit.puts, key, &meta::Put::key);
  if (written == commit.puts.end()) return find_for_update<Record>(view, key, commit);
  HANSA_TRY(Record record, decode<Record>(written->value));
  commit.puts.erase(written);
  return std::optional(std::move(record));
}

template <class Record>
void put_record(meta::Commit& commit, std::string key, Record record) {
  record.operation = commit.operation;
  commit.puts.push_back({.key = std::move(key), .value = encode(record)});
}

inline meta::Commit empty_commit(const catalog::Planning& planning) {
  return {.operation = planning.operation, .compares = {}, .puts = {}, .deletes = {}};
}

// Returns an empty plan if `commit` writes nothing.
inline catalog::Plan plan_of(meta::Commit commit) {
  if (commit.puts.empty() && commit.deletes.empty()) return {};
  return {.commit = std::move(commit), .supply = std::nullopt};
}

// Adds more items than fit in one commit. Private to this module.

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
  std::string after;
  std::string last_in_page;
  const catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const auto page, planning.view.range(prefix, after, max_keys_per_edit));
    last_in_page = page.size() < max_keys_per_edit ? "" : page.back().key;
    in_page.clear();
    meta::Commit commit = empty_commit(planning);
    for (const meta::KeyValue& stored : page) {
      HANSA_TRY(Record record, decode<Record>(stored.value));
      if (!change(record)) continue;
      in_page.push_back(record.id);
      commit.compares.push_back({.key = stored.key, .equals = stored.mod});
      put_record(commit, stored.key, std::move(record));
    }
    return plan_of(std::move(commit));
  };
  do {
    HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(planner, catalog::Weight::heavy));
    changed.insert(changed.end(), in_page.begin(), in_page.end());
    after = last_in_page;
  } while (!after.empty());
  co_return changed;
}

}  // namespace hansa::accounts
