// The repository in which Hansa keeps content of its own, such as scan reports (ADR 37). Clients can neither read nor
// write it, and it is omitted from lists, totals and the search index. It has no tags.
#pragma once

#include <string_view>

#include "base/oci/name.h"

namespace hansa::catalog {

// This is a valid repository name, because readers parse every name in the catalog.
inline constexpr std::string_view internal_repository_name = "hansa__internal";

inline bool is_internal(std::string_view repository) {
  return repository == internal_repository_name;
}
inline bool is_internal(const oci::RepositoryName& repository) {
  return is_internal(repository.text());
}
inline oci::RepositoryName internal_repository() {
  return *oci::RepositoryName::parse(internal_repository_name);
}

}  // namespace hansa::catalog
