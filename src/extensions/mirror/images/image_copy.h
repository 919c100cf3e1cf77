// ImageCopy is one complete copy of an image, or of the referrers of one manifest. It implements Copier::copy().
//
// Thread safety: an object serves one call.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "extensions/mirror/images/mirrored_manifests.h"
#include "extensions/mirror/images/synced_times.h"

namespace hansa::mirror {

inline constexpr std::size_t max_copied_manifests = 4096;  // Per copy, including those that are here already.

class ImageCopy {
 public:
  ImageCopy(Context& context, MirroredManifests& manifests, MirroredRepository target,
            MirroredManifests::Progress on_progress = nullptr)
      : context_(context), manifests_(manifests), target_(std::move(target)), on_progress_(std::move(on_progress)) {}

  std::shared_ptr<const std::vector<oci::Tag>> listed_tags;  // As in CopyRequest, like the next two.
  std::optional<oci::Digest> unless;
  decltype(CopyRequest::may_adopt) may_adopt;
  SyncedTimes* times = nullptr;  // If null, a new tag counts as pushed at its arrival.

  // `local_tag` replaces the tag in `reference` as the tag to set.
  io::Task<Result<CopyOutcome>> copy_image(oci::Reference reference, PlatformFilter platforms, bool referrers,
                                           std::optional<oci::Tag> local_tag = std::nullopt);
  // Returns the digest of the image if copy_image() has stored it, even if it then failed to copy an attachment.
  std::optional<oci::Digest> copied_root() const { return copied_root_; }
  // Copies the direct referrers with one of `types`, or with any type if that is empty. Returns how many the upstream
  // listed.
  io::Task<Result<std::size_t>> copy_referrers(oci::Digest subject, std::vector<std::string> types);

  // Copies the signatures of one manifest, in all formats.
  io::Task<Result<void>> copy_signatures(oci::Digest subject);

 private:
  io::Task<Result<CopyResult>> copy_root(oci::Reference reference, std::optional<oci::Tag> local_tag,
                                         const PlatformFilter& platforms, oci::Digest& digest);
  // Lets a tag of unknown origin follow the upstream if both have the same digest, and otherwise marks the conflict.
  // Returns CopyResult::unchanged if the tag now follows.
  io::Task<Result<CopyResult>> adopt_tag(oci::Tag tag, catalog::MirrorTag state);
  // Does nothing if `subject` is set and is not the subject of the manifest.
  io::Task<Result<void>> copy_tree(oci::Digest digest, const PlatformFilter& platforms, std::size_t depth,
                                   std::optional<oci::Digest> subject = std::nullopt);
  io::Task<Result<void>> copy_attachments();
  // Returns false for a referrer that the copied image has only if its index lists it.
  bool takes_referrer(const oci::Digest& subject, std::string_view artifact_type) const;
  // Returns true if there is any.
  io::Task<Result<bool>> copy_cosign_tags(oci::Digest subject, std::span<const std::string_view> suffixes);
  io::Task<Result<void>> remove_unlisted(const oci::Digest& subject,
                                         const std::vector<upstream::ListedReferrer>& listed);

  Context& context_;
  MirroredManifests& manifests_;
  const MirroredRepository target_;
  const MirroredManifests::Progress on_progress_;
  std::set<oci::Digest> visited_;
  std::vector<oci::Digest> present_;  // The visited manifests that the repository contains, children first.
  CopyOutcome outcome_;
  std::optional<oci::Digest> copied_root_;
  bool tag_moved_ = false;
};

// Returns true if `only_signed` allows a manifest that a client asks for by its digest: one that is signed, is the
// child of an index in the repository, or refers to a manifest in it.
io::Task<Result<bool>> is_allowed_by_digest(Context& context, MirroredRepository target, Document document);

}  // namespace hansa::mirror
