// Says what a change of a repository's kind may lose, in sentences for the administrator who must confirm it.
//
// The functions fail like the catalog's reads, and follow their thread rules.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "catalog/catalog.h"

namespace hansa::mirror::kinds {

using Losses = std::vector<std::string>;

Result<Losses> losses_of_dropping(catalog::Snapshot& view, const oci::RepositoryName& name);
Result<Losses> losses_of_caching(catalog::Snapshot& view, const oci::RepositoryName& name, const std::string& upstream);
// For a cache that becomes hosted with its content. It reads all manifests, to name the images that lack platforms.
io::Task<Result<Losses>> losses_of_hosting(catalog::Catalog& catalog, const oci::RepositoryName& name, bool is_polled);

// Returns one of the repository's scoped tags (on_demand/route.h), if it has any.
Result<std::optional<oci::Tag>> first_scoped_tag(catalog::Snapshot& view, const oci::RepositoryName& name);

}  // namespace hansa::mirror::kinds
