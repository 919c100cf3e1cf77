#pragma once

#include <functional>

#include "catalog/catalog.h"

namespace hansa::maintenance {

using RepositoryVisitor = std::function<io::Task<Result<void>>(oci::RepositoryName)>;

// Calls `visit` for each repository in turn and stops at the first error. No snapshot is held during a call.
io::Task<Result<void>> for_each_repository(catalog::Catalog& catalog, RepositoryVisitor visit);

}  // namespace hansa::maintenance
