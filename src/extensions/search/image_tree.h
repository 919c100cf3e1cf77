// zot's rules for the figures of an image that consists of several manifests, and for the tags that it hides.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/attachment.h"
#include "base/result.h"
#include "extensions/search/rows.h"

namespace hansa::search {

// A search describes an image by its first manifests within these limits, and marks the answer as partial. They are
// lower than oci::max_image_manifests, because one page of results has many images.
inline constexpr std::size_t max_described_manifests = 256;
inline constexpr std::size_t max_visited_children = 1024;

struct Leaf {
  const ManifestRow* row = nullptr;
  Platform platform;  // From the configuration, or else from the index.
};

struct ImageTree {
  std::vector<Leaf> leaves;      // The image manifests that are present, in the order of the indexes.
  std::vector<Platform> absent;  // Of the children that are not present.
  bool truncated = false;        // A limit has ended the walk.
};

// Returns the row of a manifest in the same repository, or null. The row must outlive the tree.
using FindManifest = std::function<Result<const ManifestRow*>(const std::string& digest)>;
// Returns `root` itself if it is not an index. Fails only if `find` does.
Result<ImageTree> flatten(const ManifestRow& root, const FindManifest& find);

struct ImageFigures {
  Kind kind = Kind::other;
  std::uint64_t size = 0;
  Instant updated = unknown_time;  // Image::updated.
  Instant built = unknown_time;    // Ignores annotations. It decides which image of a repository is the newest.
};
ImageFigures figures_of(const ManifestRow& root, const std::vector<Leaf>& leaves);

// Adds without overflow. The size of a foreign layer is whatever the manifest claims.
std::uint64_t add_sizes(std::uint64_t a, std::uint64_t b);
// Returns the total size of `blobs`, in which each digest counts once.
std::uint64_t distinct_size(std::vector<BlobSize> blobs);

// Returns the tag under which cosign stores the signatures of `digest`, and the reverse.
std::string cosign_tag_of(std::string_view digest, std::string_view suffix = oci::signature_suffix);
std::optional<std::string> digest_signed_by(std::string_view tag);
// Returns the subject of the tag under which cosign or ko stores attestations or a bill of materials.
std::optional<std::string> digest_described_by(std::string_view tag);
// Returns true for the tags of signatures and of the referrers tag schema (distribution-spec, spec.md).
bool is_hidden(std::string_view tag, const ManifestRow& row);

}  // namespace hansa::search
