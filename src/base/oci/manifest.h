// Parses the fields of image manifests and indexes that a registry needs. Manifests are always stored and served as the
// bytes that were pushed, never re-serialized.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/digest.h"
#include "base/result.h"

namespace hansa::oci {

namespace media_type {
inline constexpr std::string_view image_manifest = "application/vnd.oci.image.manifest.v1+json";
inline constexpr std::string_view image_index = "application/vnd.oci.image.index.v1+json";
inline constexpr std::string_view image_config = "application/vnd.oci.image.config.v1+json";
inline constexpr std::string_view empty = "application/vnd.oci.empty.v1+json";
inline constexpr std::string_view docker_manifest = "application/vnd.docker.distribution.manifest.v2+json";
inline constexpr std::string_view docker_list = "application/vnd.docker.distribution.manifest.list.v2+json";
inline constexpr std::string_view octet_stream = "application/octet-stream";
}  // namespace media_type

// The digest of "{}" (image-spec, manifest.md, "Guidance for an Empty Descriptor").
inline constexpr std::string_view empty_config_digest =
    "sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a";

inline constexpr std::size_t max_manifest_size = 4 * 1024 * 1024;  // In bytes.
inline constexpr std::size_t max_references = 10'000;              // Per manifest (H15).
inline constexpr std::size_t max_json_depth = 64;

enum class ManifestKind : std::uint8_t { image, index };

// Returns the kind of manifest for a media type without parameters ("; charset=..."). Fails with
// unsupported(media_type) and lists the accepted types if it is not one of them.
Result<ManifestKind> manifest_kind(std::string_view type);

struct Descriptor {
  std::string media_type;
  Digest digest;
  std::uint64_t size = 0;
};

using Annotations = std::map<std::string, std::string>;
std::size_t size_of(const Annotations& annotations);  // Returns the total bytes of all keys and values.

struct Manifest {
  ManifestKind kind = ManifestKind::image;
  std::string media_type;  // The media type that it was pushed with.
  std::uint64_t size = 0;  // Bytes of the body.
  // The artifact type for the referrers API. It is the artifactType field, or else an image's config media type, or
  // else empty (spec.md, "Listing Referrers").
  std::string artifact_type;
  std::optional<Descriptor> subject;
  Annotations annotations;
  std::optional<Descriptor> config;  // Set only for images.
  // Blobs that must exist in the repository: an image's config and layers, or an index's non-manifest entries.
  std::vector<Descriptor> blobs;
  std::vector<Descriptor> foreign;   // An image's non-distributable layers, which need not exist.
  std::vector<Descriptor> children;  // The manifests that an index references.
};

// Parses and validates a body that was pushed with media type `type`. Fails with too_large(manifest) above
// max_manifest_size. Fails with invalid(manifest) if the body:
// - is not JSON, is nested deeper than max_json_depth, or has a duplicate key at any depth,
// - has both `layers` and `manifests`, or a mediaType other than `type`,
// - has a missing or malformed required field, or more than max_references references.
Result<Manifest> parse_manifest(std::string_view type, ConstBytes body);

}  // namespace hansa::oci
