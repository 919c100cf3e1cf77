// Finds the lost data of a stored image, so that a client which pushes the image again sends that data (ADR 6).
//
// Thread safety: the function keeps no state. The references must outlive the task.
#pragma once

#include <chrono>
#include <optional>

#include "catalog/catalog.h"
#include "registry/plane/blob_plane.h"

namespace hansa::registry {

inline constexpr std::size_t max_examined_parts = 2000;
inline constexpr io::Duration max_examination_time = std::chrono::seconds(2);

enum class ImageParts : std::uint8_t {
  own_blobs,  // The configuration and the layers of the manifest itself.
  all,        // Also its body, and all parts of those children that the repository has.
};

// Returns a part whose data is certainly lost. Returns nullopt in every doubt: after an error, beyond the limits above,
// and if the repository lacks the manifest or takes no pushes now.
io::Task<std::optional<oci::Digest>> find_lost_part(catalog::Catalog& catalog, BlobPlane& plane,
                                                    const oci::RepositoryName& repository, oci::Digest manifest,
                                                    ImageParts wanted);

}  // namespace hansa::registry
