// Describes who can read a namespace, for an export and for an import.
#pragma once

#include <string>

#include "base/oci/home_namespace.h"
#include "catalog/query/snapshot.h"

namespace hansa::namespaces {

// Includes the access that a restore has suspended, because it may be resumed. A deleted namespace does not exist. The
// errors and the thread rule of catalog::Snapshot apply.
Result<oci::NamespaceAccess> read_namespace_access(catalog::Snapshot& view, const std::string& name);

}  // namespace hansa::namespaces
