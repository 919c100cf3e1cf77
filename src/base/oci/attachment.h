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
// The suffixes of cosign's tags for signatures, attestations and bills of materials.
inline constexpr std::array<std::string_view, 3> cosign_suffixes = {signature_suffix, ".att", ".sbom"};

// The artifact types of signatures. A bundle of Sigstore may also hold an attestation.
inline constexpr std::array<std::string_view, 3> signature_types = {"application/vnd.dev.cosign.artifact.sig.v1+json",
                                                                    "application/vnd.dev.sigstore.bundle.v0.3+json",
                                                                    "application/vnd.cncf.notary.signature"};
// Returns true for one of `signature_types`, and for any other version of the Sigstore bundle.
bool is_signature_type(std::string_view artifact_type);

// The artifact type of BuildKit's attestations. Each describes one build of its subject, which is a platform.
inline constexpr std::string_view build_attestation_type = "application/vnd.docker.attestation.manifest.v1+json";

// Decides whether a referrer is a part of its subject (ADR 105). `has_index` is true if only indexes say which builds
// belong to the image: one has listed the referrer with its subject, or the caller copies or protects a release. No
// other type depends on an index, or a writer could remove a signature by listing it in one.
constexpr bool belongs_to_subject(std::string_view artifact_type, bool has_index) {
  return artifact_type != build_attestation_type || !has_index;
}

// Returns the tag "sha256-<hex><suffix>", or nullopt for a digest that is too long for a tag. Without a suffix it is
// the tag of the index of referrers (distribution-spec, "Referrers Tag Schema").
std::optional<Tag> attachment_tag(const Digest& subject, std::string_view suffix);
// Returns the subject's attachment_tag() without a suffix and with each of `cosign_suffixes`.
std::vector<Tag> attachment_tags(const Digest& subject);
// Returns the digest in a tag of the form "<algorithm>-<hex>" or "<algorithm>-<hex>.<anything>", and otherwise nullopt.
// Such a name alone does not make an attachment; see subject_of().
std::optional<Digest> subject_in_tag(std::string_view tag);
inline bool has_digest_form(const Tag& tag) {
  return subject_in_tag(tag.text()).has_value();
}
// Returns true for "sha256-<hex>" with one of `cosign_suffixes`.
bool has_cosign_suffix(std::string_view tag);

// Returns the subject of a tag that points to `target`, whose lifetime the tag shares, or nullopt for an ordinary tag.
// A tag that names its own manifest is ordinary: imgpkg stores an image as "sha256-<its own hex>.imgpkg".
std::optional<Digest> subject_of(std::string_view tag, const Digest& target);
// Returns true if the tag has a subject and is among its attachment_tags(), so that it can be found from the subject.
bool is_standard_attachment(const Tag& tag, const Digest& target);

}  // namespace hansa::oci
