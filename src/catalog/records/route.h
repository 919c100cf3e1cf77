// Maps repositories to the stores of storage.subPaths.
#pragma once

#include <string>

#include "base/oci/name.h"
#include "catalog/records/object_records.h"

namespace hansa::catalog {

// Returns the name of the repository's store: '/' and the first component of `name` if `stores` contains that route,
// and default_store otherwise. As in zot, a name with only one component is always in the default store.
template <class Stores>
std::string store_of(const oci::RepositoryName& name, const Stores& stores) {
  const auto slash = name.text().find('/');
  if (slash == std::string::npos) return std::string(default_store);
  const std::string route = "/" + name.text().substr(0, slash);
  return stores.contains(route) ? route : std::string(default_store);
}

}  // namespace hansa::catalog
