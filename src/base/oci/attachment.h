// How signatures, attestations and bills of materials are tied to the image that they describe, their subject. A
// manifest names its subject in the field `subject` (image-spec, "Image Manifest"), or has a tag that is made from the
// subject's digest. catalog/query/image_parts.h applies both to a repository.
//
// Thread safety: the functions are pure.
#pragma once

#include <array>
#include <optional>
#include <string_view>
#include <vector>

#include "base/oci/digest.h"
#include "base/oci/name.h"

namespace hansa::oci {

inline constexpr std::string_view signature_suffix = ".sig";
// Of cosign's tags for signatures, attestations and bills of materials.
inline constexpr std::array<std::string_view, 3> cosign_suffixes = {signature_suffix, ".att", ".sbom"};

// The artifact types of signatures. A bundle of Sigstore may also hold an attestation.
inline constexpr std::array<std::string_view, 3> signature_types = {"application/vnd.dev.cosign.artifact.sig.v1+json",
                                                                    "application/vnd.dev.sigstore.bundle.v0.3+json",
                                                                    "application/vnd.cncf.notary.signature"};
// Also accepts other versions of the bundle.
bool is_signature_type(std::string_view artifact_type);

// Returns the tag "sha256-<hex><suffix>", or nullopt for a digest that is too long for a tag. Without a suffix it is
// the tag of the index of referrers (distribution-spec, "Referrers Tag Schema").
std::optional<Tag> attachment_tag(const Digest& subject, std::string_view suffix);
// Returns those tags of the subject: that of its referrers, and cosign's.
std::vector<Tag> attachment_tags(const Digest& subject);
// The reverse, for any suffix that starts with a dot. Such a tag shares the lifetime of its subject.
std::optional<Digest> subject_in_tag(std::string_view tag);
inline bool is_attachment_tag(const Tag& tag) {
  return subject_in_tag(tag.text()).has_value();
}

}  // namespace hansa::oci
