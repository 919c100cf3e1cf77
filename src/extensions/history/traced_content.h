// Lists the parts of a purged image that may hold its secret, so that other images with these parts can be found.
//
// Thread safety: the function keeps no state. The errors and the thread rule of catalog::Snapshot apply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <vector>

#include "catalog/query/snapshot.h"

namespace hansa::history {

inline constexpr std::size_t max_traced_digests = 1000;
// The limit for catalog::History::users_of() where a manifest that the search missed could publish a secret again. Only
// the size of the registry then bounds the search.
inline constexpr std::size_t all_users = std::numeric_limits<std::int64_t>::max();

struct TracedContent {
  std::vector<oci::Digest> digests;
  bool is_partial = false;  // The image exceeds max_traced_digests, or some of its references are not loaded yet.
};

// Returns `root` and, for a manifest or a tombstone, its children and blobs at any depth. Omits the empty configuration
// and empty layers.
Result<TracedContent> content_below(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& root);

// Returns true if the history keeps the manifest: as an earlier value of a tag, or as a tombstone that is not purged.
Result<bool> is_kept(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest);

}  // namespace hansa::history
