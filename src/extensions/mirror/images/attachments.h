// The relations between manifests that a mirror follows: the children of an index, and signatures.
#pragma once

#include <array>
#include <optional>
#include <string_view>
#include <vector>

#include "extensions/mirror/images/mirrored_manifests.h"

namespace hansa::mirror {

// The first is that of a signature.
inline constexpr std::array<std::string_view, 3> cosign_suffixes = {".sig", ".att", ".sbom"};

// Returns the tag at which cosign attaches something to `subject`, or nullopt if the digest is too long for a tag.
std::optional<oci::Tag> cosign_tag(const oci::Digest& subject, std::string_view suffix);

// Returns the children of an index that `platforms` selects, any nested indexes, and BuildKit's attestations of the
// selected children.
std::vector<oci::Digest> selected_children(const Document& index, const PlatformFilter& platforms);

// Returns true if the upstream has a cosign or notation signature of the manifest. As in zot, it is not verified.
io::Task<Result<bool>> is_signed(Target target, oci::Digest digest);

}  // namespace hansa::mirror
