// The view's indexes of the activity log. The entries themselves are read from their records.
//
// clang-format off
//   catalog_activity(key, scope, kind, ...)          one row per entry: its create revision, weight, user and action
//   catalog_change(scope, name, key, old, ...)       one row per tag that an entry changed, and per deleted manifest
//   catalog_kept(name, weight)                       the weight of the entries that keep content, by history_group_of()
// clang-format on
//
// An entry lists the names and digests of its changes, because a further index would cost every push another page.
// The weight of an entry is its number of rows in catalog_change, and at least 1. The row of catalog_kept with the
// empty name has the total, and the row "/NAME/" has the weight of one repository. No row has the weight 0.
#pragma once

#include <cstdint>
#include <string_view>

#include "catalog/records/activity_records.h"
#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

// An entry is `administrative` if it has no TagChange, `keeping` if one of them has TagChange::keeps, and else `tags`.
enum class EntryKind : std::uint8_t { administrative, tags, keeping };

// In catalog_change, the deletion or arrival of a manifest has a name such as "~sha256:...", which sorts after all
// tags.
inline constexpr std::string_view deleted_manifest_mark = "~";

Result<void> create_activity_tables(meta::sqlite::Connection& connection);
// REQUIRES: the key has activity_prefix.
Result<void> apply_activity(meta::sqlite::Connection& connection, const meta::Change& change);

}  // namespace hansa::catalog
