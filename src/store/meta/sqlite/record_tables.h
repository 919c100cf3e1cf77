// Table operations shared by Store and Replica. They use the caller's writer connection and, unless stated otherwise,
// the caller's transaction. Private to this module.
#pragma once

#include <span>
#include <string_view>

#include "store/meta/sqlite/database.h"

namespace hansa::meta::sqlite {

// Creates the tables `kv` and `meta` in a transaction of its own if they are missing. Fails with ErrorCode::unsupported
// if a newer version of Hansa wrote the database.
Result<void> create_record_tables(Connection& connection, std::string_view path);

// Checks the database after an unclean shutdown, unless it is too large to check quickly. Fails with
// ErrorCode::corrupt.
Result<void> check_structure(Connection& connection);

// Read and write integers in the table `meta`. A missing key reads as 0.
Result<std::int64_t> get_meta(Connection& connection, std::string_view key);
Result<void> set_meta(Connection& connection, std::string_view key, std::int64_t value);

// Rebuilds the projections that are new or have a new schema version, each in its own transaction.
Result<void> prepare_projections(Connection& connection, std::span<Projection* const> projections, Revision revision);

// Returns at most `limit` records with keys greater than `after`, in key order.
Result<std::vector<KeyValue>> records_after(Connection& connection, std::string_view after, std::size_t limit);

}  // namespace hansa::meta::sqlite
