#include "extensions/push_mirror/state/commits.h"

#include <algorithm>
#include <span>
#include <utility>

#include "catalog/plan/record_writes.h"
#include "extensions/push_mirror/state/item_reader.h"

namespace hansa::push_mirror {
namespace {

constexpr std::size_t items_per_commit = 100;

}  // namespace

io::Task<Result<void>> ItemWriter::save(Item& item, std::optional<ItemRecord> record) const {
  if (record ? catalog::encode(*record) == catalog::encode(item.record) : item.record_mod == 0) co_return {};
  const std::string key = item_key(rule_.settings.name, item.id);
  const auto planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const auto leader, planning.view.get(leadership_.key));
    HANSA_TRY(const catalog::Revision mod, planning.view.mod_of(key));
    if (!leader || leader->create != leadership_.create || mod != item.record_mod) {
      return make_error(ErrorCode::precondition, "the record of " + item.id.text() + " has changed");
    }
    meta::Commit commit = catalog::empty_commit(planning);
    if (record) catalog::replace_record(commit, key, mod, *record);
    if (!record) catalog::erase_record(commit, key, mod);
    commit.compares.push_back({leadership_.key, leadership_.create, meta::Compare::Field::create});
    return catalog::plan_of(std::move(commit));
  };
  HANSA_CO_TRY(const auto done, co_await rule_.ports.catalog.submit(planner, catalog::Weight::light, key));
  item.record_mod = record ? done.revision : 0;
  item.record = std::move(record).value_or(ItemRecord());
  item.state = state_of(item, rule_.settings.deletes);
  co_return {};
}

io::Task<Result<std::uint64_t>> edit_items(const Rule& rule, const std::vector<ItemId>& ids,
                                           std::optional<ItemRecord> (*edit)(const Item&)) {
  std::uint64_t total = 0;
  for (std::size_t first = 0; first < ids.size(); first += items_per_commit) {
    std::uint64_t changed = 0;
    const auto planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
      meta::Commit commit = catalog::empty_commit(planning);
      for (const ItemId& id : std::span(ids).subspan(first, std::min(items_per_commit, ids.size() - first))) {
        HANSA_TRY(const Item item, ItemReader(planning.view, rule).read(id));
        const auto record = edit(item);
        if (record) catalog::replace_record(commit, item_key(rule.settings.name, id), item.record_mod, *record);
      }
      changed = commit.puts.size();
      return catalog::plan_of(std::move(commit));
    };
    HANSA_CO_RETURN_IF_ERROR(co_await rule.ports.catalog.submit(planner, catalog::Weight::heavy));
    total += changed;
  }
  co_return total;
}

io::Task<Result<RuleRecord>> edit_rule(const Rule& rule, std::function<void(RuleRecord&)> edit) {
  RuleRecord record;
  const std::string key = rule_key(rule.settings.name);
  const auto planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const auto stored, read_rule_record(planning.view, rule.settings.name));
    record = stored.record;
    if (stored.mod == 0) record.started_ms = io::unix_ms(planning.wall);
    edit(record);
    if (stored.mod != 0 && catalog::encode(record) == catalog::encode(stored.record)) return catalog::Plan();
    return catalog::plan_replace(planning, key, stored.mod, record);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await rule.ports.catalog.submit(planner, catalog::Weight::light, key));
  co_return record;
}

io::Task<Result<void>> end_silent_leadership(const Rule& rule, catalog::TaskLeadership leadership,
                                             std::uint64_t challenge) {
  const auto planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(const auto stored, read_rule_record(planning.view, rule.settings.name));
    HANSA_TRY(const auto task, planning.view.get(leadership.key));
    const bool has_answered = stored.record.answered_challenges >= challenge;
    if (!task || task->create != leadership.create || has_answered) return catalog::Plan();
    meta::Commit commit = catalog::empty_commit(planning);
    catalog::erase_record(commit, task->key, task->mod);
    commit.compares.push_back({.key = rule_key(rule.settings.name), .equals = stored.mod});
    return catalog::plan_of(std::move(commit));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await rule.ports.catalog.submit(planner, catalog::Weight::light, leadership.key));
  co_return {};
}

io::Task<Result<bool>> end_epoch(catalog::Catalog& catalog, std::string rule, bool with_items) {
  const auto planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(auto rows, planning.view.range(items_prefix(rule), "", with_items ? items_per_commit : 0));
    HANSA_TRY(const auto own, planning.view.get(rule_key(rule)));
    if (own) rows.push_back(*own);
    meta::Commit commit = catalog::empty_commit(planning);
    for (const meta::KeyValue& row : rows) catalog::erase_record(commit, row.key, row.mod);
    return catalog::plan_of(std::move(commit));
  };
  for (bool found = false;; found = true) {
    HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
    HANSA_CO_TRY(const auto done, co_await catalog.submit(planner));
    if (!done.changed || !with_items) co_return found || done.changed;
  }
}

}  // namespace hansa::push_mirror
