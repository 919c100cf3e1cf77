// The relations between manifests that a mirror follows: the children of an index, and signatures.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/oci/attachment.h"
#include "extensions/mirror/images/mirrored_manifests.h"

namespace hansa::mirror {

// Returns the children of an index that `platforms` selects, any nested indexes, and BuildKit's attestations of the
// selected children.
std::vector<oci::Digest> selected_children(const Document& index, const PlatformFilter& platforms);

// Returns true if the entry does not say what the referrer is. cosign 3.0.4 lists its signatures with the type of their
// empty configuration in registries that lack the referrers API.
inline bool lacks_type(const upstream::ListedReferrer& entry) {
  return entry.artifact_type.empty() || entry.artifact_type == oci::media_type::empty;
}

// Returns true if the upstream has a cosign or notation signature of the manifest. As in zot, it is not verified.
io::Task<Result<bool>> is_signed(MirroredRepository target, oci::Digest digest);

}  // namespace hansa::mirror
