// Finds the manifests that hold an image's signatures, and the signatures in them. Private to this module.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/manifest.h"
#include "catalog/query/snapshot.h"
#include "extensions/trust/claims.h"
#include "extensions/trust/cosign.h"

namespace hansa::trust {

inline constexpr std::size_t max_listed_referrers = 1000;  // Of a signature's artifact type, which attestations share.
inline constexpr std::size_t max_listed_annotation_bytes = 1 * MiB;
inline constexpr std::size_t max_signatures = 100;  // Of one image. This is also notation's default.
inline constexpr std::size_t max_signatures_per_manifest = 50;

enum class Format : std::uint8_t { simple_signing, bundle, notation };
Tool tool_of(Format format);

struct Attachment {
  Format format = Format::bundle;
  oci::Digest digest;
  std::uint64_t size = 0;
};

struct Attachments {
  oci::Descriptor subject;
  std::vector<Attachment> list;  // cosign's tag, and then the referrers, newest first.
  bool truncated = false;
};

// The list is empty if the repository lacks the manifest.
Result<Attachments> find_attachments(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                     const oci::Digest& digest);

struct SignatureLayer {
  std::optional<oci::Digest> digest;  // nullopt if the descriptor is malformed.
  std::string media_type;
  SimpleSigning annotations;  // Only for Format::simple_signing.
};
struct SignatureLayers {
  std::vector<SignatureLayer> list;  // Newest first, and never empty.
  bool truncated = false;
};

// Reads the body of an attachment. Fails with invalid_signature().
Result<SignatureLayers> read_layers(Format format, std::string_view manifest);
// Checks the content of a layer as far as that is possible without keys.
Evidence read_evidence(Format format, const SignatureLayer& layer, std::string_view content,
                       const oci::Descriptor& subject);

}  // namespace hansa::trust
