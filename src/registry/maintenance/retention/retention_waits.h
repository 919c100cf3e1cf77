// Records the repositories whose retention waits for an owner to confirm a guessed order of pushes (ADR 117). One
// member evaluates the policies, and these records let every member report the result. No decision depends on them.
//
// Thread safety: the functions keep no state. They have the errors and the thread rules of the catalog.
#pragma once

#include <string>
#include <vector>

#include "catalog/catalog.h"

namespace hansa::maintenance {

inline constexpr std::size_t max_reported_waits = 20;

// Commits only if the record says otherwise.
io::Task<Result<void>> record_retention_wait(catalog::Catalog& catalog, oci::RepositoryName name, bool waits);

// Returns a sentence with the remedy for each waiting repository whose name starts with `prefix`. Beyond
// max_reported_waits, a last sentence says that there are more.
Result<std::vector<std::string>> describe_retention_waits(catalog::Snapshot& view, const std::string& prefix);

}  // namespace hansa::maintenance
