// Finds the manifests that hold an image's signatures, and the signatures in them. Private to this module.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/manifest.h"
#include "catalog/query/reachability.h"
#include "extensions/trust/claims.h"
#include "extensions/trust/cosign.h"

namespace hansa::trust {

// A verdict lists at most this many signatures of an image, and takes them from at most this many of its newest
// referrers. A SearchCursor finds the rest.
inline constexpr std::size_t max_signatures = 100;
inline constexpr std::size_t signatures_per_slice = 50;  // Of one manifest, which are examined together.

enum class Format : std::uint8_t { simple_signing, bundle, notation };
Tool tool_of(Format format);

struct Attachment {
  Format format = Format::bundle;
  oci::Digest digest;
  // Selects signatures_per_slice of its layers. Slice 0 has the oldest. Without a number, the newest are meant.
  std::optional<std::size_t> slice = std::nullopt;
  bool operator==(const Attachment&) const = default;
};

struct Attachments {
  oci::Descriptor subject;
  std::vector<Attachment> list;  // cosign's tag, and then the referrers, newest first.
  bool truncated = false;
};

// The list is empty if the repository lacks the manifest.
Result<Attachments> find_attachments(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                     const oci::Digest& digest);

// Returns the manifest under cosign's tag for the signatures of `digest`.
Result<std::optional<Attachment>> tagged_attachment(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                                    const oci::Digest& digest);
// Returns nullopt if the referrer is absent or no signature.
Result<std::optional<Attachment>> referrer_attachment(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                                      const oci::Digest& referrer);

struct SignatureLayer {
  std::optional<oci::Digest> digest;  // nullopt if the descriptor is malformed.
  std::string media_type;
  SimpleSigning annotations;  // Only for Format::simple_signing.
};
struct SignatureLayers {
  std::vector<SignatureLayer> list;  // Newest first.
  bool truncated = false;  // There are further layers: newer ones for a slice with a number, and otherwise older ones.
};

// Reads the body of an attachment. Fails with invalid_signature().
Result<SignatureLayers> read_layers(const Attachment& attachment, std::string_view manifest);
// Checks the content of a layer as far as that is possible without keys.
Evidence read_evidence(Format format, const SignatureLayer& layer, std::string_view content,
                       const oci::Descriptor& subject);

}  // namespace hansa::trust
