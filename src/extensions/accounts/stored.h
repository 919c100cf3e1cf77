// Helpers with which planners read and write account records. Private to this module.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "catalog/plan/plan.h"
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

}  // namespace hansa::accounts
