// The metadata records of the stored keys, and the planners that change them.
//
//   trust/key/<store>/<id>       A key.
//   trust/removed/<store>/<id>   Keeps an import from bringing back a key that an administrator has removed.
//   trust/imported/<source>      The source need not be read again.
//   trust/version                Written by every change, which serializes them and tells nodes to read the keys again.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/plan/plan.h"
#include "catalog/records/key_names.h"
#include "extensions/trust/keys.h"

namespace hansa::trust {

inline constexpr std::string_view key_prefix = catalog::key_name::trust_key;

// Returns nullopt if this version cannot decode the record.
std::optional<Key> decode_key(std::string_view value);
// Stores Key::suspended of stored keys.
Result<catalog::Plan> plan_suspension(const catalog::Planning& planning, const std::vector<Key>& keys);

// Makes the nodes read the keys again after `commit`, which changes some without the planners of this file.
Result<void> note_change(catalog::Snapshot& view, meta::Commit& commit);
// Returns a text that differs after every change of the keys, also across a restore. It is empty before the first.
Result<std::string> read_keys_version(catalog::Snapshot& view);
// Returns all keys, ordered by store and id. A record that this version cannot decode is omitted, and so not trusted.
Result<std::vector<Key>> read_keys(catalog::Snapshot& view);
Result<bool> is_imported(catalog::Snapshot& view, std::string_view source);

struct Addition {
  std::vector<Key> keys;
  std::string name = {};  // If it is empty, a new key is named by the start of its id, and a stored one keeps its name.
  std::string by = {};
  bool is_import = false;  // Skips the keys that were removed.
};
struct KeyChanges {
  std::vector<Key> added;
  std::vector<Key> renamed;
  std::vector<Key> kept;
};
// Fails with ErrorCode::invalid if a store would exceed max_keys_per_store. Overwrites `changes`.
Result<catalog::Plan> plan_addition(const catalog::Planning& planning, const Addition& addition, KeyChanges& changes);

// Removes the key whose id starts with `id`, from `store` or from all stores. Fails with ErrorCode::not_found, or with
// invalid if `id` is too short or fits several keys. Overwrites `removed`.
Result<catalog::Plan> plan_removal(const catalog::Planning& planning, std::string_view id, std::optional<Store> store,
                                   std::vector<Key>& removed);

Result<catalog::Plan> plan_imported(const catalog::Planning& planning, std::string_view source);

}  // namespace hansa::trust
