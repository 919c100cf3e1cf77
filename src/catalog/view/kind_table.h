// The view's table of repository kinds. It is keyed by name, because a kind outlasts the row of an empty repository.
//
// The functions fail only with the errors of SQLite. Thread safety: as for the connection.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "catalog/records/kind_record.h"
#include "catalog/view/usage_counter.h"

namespace hansa::catalog {

// Applies the change of a KindRecord, and moves the repository's content to the part of the space for its kind.
Result<void> apply_kind(meta::sqlite::Connection& connection, UsageCounter& usage, std::string_view name,
                        const meta::Change& change);

// Returns nullopt for a free name. `repository` is the view's id.
Result<std::optional<RepositoryKind>> kind_in_view(meta::sqlite::Connection& connection, std::int64_t repository);

}  // namespace hansa::catalog
