// Queries and planners about the repositories of a namespace. A repository that is named like the namespace belongs to
// it. The rules of catalog/plan/plan.h apply.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/namespaces/plans.h"

namespace hansa::namespaces {

inline constexpr std::string_view no_description = "none";  // The version of an absent description.

// Returns, in order, the first `limit` repositories after `after` that have manifests or blobs.
Result<std::vector<oci::RepositoryName>> repositories_in(catalog::Snapshot& view, const std::string& name,
                                                         std::string_view after, std::size_t limit);
// Does the same for the repositories that have a description.
Result<std::vector<oci::RepositoryName>> described_in(catalog::Snapshot& view, const std::string& name,
                                                      std::string_view after, std::size_t limit);

// Returns an empty text with the version no_description if there is none.
Result<Description> description_of(catalog::Snapshot& view, const oci::RepositoryName& repository);
// `result` receives the description as it is afterwards.
Result<catalog::Plan> plan_describe(const catalog::Planning& planning, const DescriptionEdit& edit,
                                    const catalog::Author& author, Description& result);

// What a new namespace would take over from the configuration.
struct Claims {
  std::vector<std::string> patterns;      // Of accessControl.
  std::vector<std::string> destinations;  // What sync rules name, as patterns. No other rule enters a namespace.
};
// Returns true if a mirror may fill a repository of the namespace.
bool is_mirrored(const std::string& name, const Claims& claims);
// Returns what a new namespace of this name would cover, as a phrase, or an empty string.
Result<std::string> covered_by(catalog::Snapshot& view, const std::string& name, const Claims& claims);

}  // namespace hansa::namespaces
