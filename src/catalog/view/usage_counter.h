// Maintains the view's count of the bytes that each namespace stores (see catalog/query/usage.h).
//
// Thread safety: as for the connection.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

// `counted` in catalog_holder says what a parent has added to these tables, so that exactly that is taken away again.
// The size is part of the key, because a descriptor of absent content can declare any size for any digest.
inline constexpr std::string_view usage_schema = R"sql(
DROP TABLE IF EXISTS catalog_usage;
DROP TABLE IF EXISTS catalog_usage_blob;
CREATE TABLE catalog_usage(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, bytes INTEGER NOT NULL,
  unloaded INTEGER NOT NULL);
CREATE TABLE catalog_usage_blob(digest INTEGER NOT NULL, usage INTEGER NOT NULL, size INTEGER NOT NULL,
  uses INTEGER NOT NULL, PRIMARY KEY(digest, usage, size)) WITHOUT ROWID;
)sql";

// What a row of catalog_holder contributes to the usage of its namespace.
enum class Counted : std::uint8_t {
  nothing,
  body,  // Its references are not loaded.
  everything,
  kept,  // Everything of a tombstone that no purge has marked. It adds to the row of kept_usage_name().
};

inline std::string kept_usage_name(std::string_view name_space) {
  return std::string(name_space) + "/";
}

// Makes the contribution of the parent with this id equal to `wanted`. The parent's references must still be in the
// view. The time is proportional to their number. Fails only with the errors of SQLite.
Result<void> count_usage(meta::sqlite::Connection& connection, std::int64_t parent, Counted wanted);

}  // namespace hansa::catalog
