// Adds writes of records to a commit. A planner that increments a counter looks like this:
//
//   meta::Commit commit = empty_commit(planning);
//   HANSA_TRY(auto counter, find_or_default<Counter>(planning.view, key));
//   ++counter.record.count;
//   replace_record(commit, key, counter.mod, counter.record);
//   return plan_of(std::move(commit));
//
// `expected` is the mod revision that a key must still have for the commit to apply, or 0 if the key must be absent. A
// commit may write each key once. The errors and the thread rule are those of query/record_reads.h.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "catalog/plan/plan.h"
#include "catalog/query/record_reads.h"

namespace hansa::catalog {

inline meta::Commit empty_commit(const Planning& planning) {
  return {.operation = planning.operation, .compares = {}, .puts = {}, .deletes = {}};
}

// Returns an empty plan if `commit` writes nothing.
inline Plan plan_of(meta::Commit commit) {
  if (commit.puts.empty() && commit.deletes.empty()) return {};
  return {.commit = std::move(commit), .supply = std::nullopt};
}

// Stores the record with the commit's operation id, by which the catalog recognises its own commit after a lost answer
// (H8). It adds no compare, so the caller must have compared this key or one that guards it.
template <class Record>
void put_record(meta::Commit& commit, std::string key, const Record& record) {
  commit.puts.push_back({.key = std::move(key), .value = Record::codec.write(record, commit.operation)});
}

template <class Record>
void replace_record(meta::Commit& commit, std::string key, Revision expected, const Record& record) {
  commit.compares.push_back({.key = key, .equals = expected});
  put_record(commit, std::move(key), record);
}

inline void erase_record(meta::Commit& commit, std::string key, Revision expected) {
  commit.compares.push_back({.key = key, .equals = expected});
  commit.deletes.push_back(std::move(key));
}

// Returns a plan that writes one record.
template <class Record>
Plan plan_replace(const Planning& planning, std::string_view key, Revision expected, const Record& record,
                  meta::LeaseId lease = 0) {
  meta::Commit commit = empty_commit(planning);
  replace_record(commit, std::string(key), expected, record);
  commit.puts.back().lease = lease;
  return plan_of(std::move(commit));
}

// Makes `commit` apply only if `key` is still as `view` shows it.
inline Result<void> compare_unchanged(Snapshot& view, std::string_view key, meta::Commit& commit) {
  HANSA_TRY(const Revision mod, view.mod_of(key));
  commit.compares.push_back({.key = std::string(key), .equals = mod});
  return {};
}

// Like find_record(), but `commit` then applies only if the key has not changed since.
template <class Record>
Result<std::optional<Record>> find_for_update(Snapshot& view, const std::string& key, meta::Commit& commit) {
  HANSA_RETURN_IF_ERROR(compare_unchanged(view, key, commit));
  return find_record<Record>(view, key);
}

// Like find_for_update(), for a record that one commit changes several times. If `commit` already writes the key, that
// value is removed from it and returned.
template <class Record>
Result<std::optional<Record>> take_for_update(Snapshot& view, const std::string& key, meta::Commit& commit) {
  const auto written = std::ranges::find(commit.puts, key, &meta::Put::key);
  if (written == commit.puts.end()) return find_for_update<Record>(view, key, commit);
  HANSA_TRY(Record record, decode<Record>(written->value));
  commit.puts.erase(written);
  return std::optional(std::move(record));
}

}  // namespace hansa::catalog
