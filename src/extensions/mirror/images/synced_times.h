// SyncedTimes decides when a tag that a polling rule copies for the first time counts as pushed (ADR 117). An upstream
// states no times, but a tag that its previous listing lacked is newer than all tags in that listing. The listings are
// kept in memory, so after a restart the new tags of one round get guessed times.
//
// Thread safety: may be used from any executor. The context must outlive it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lru.h"
#include "base/oci/push_time.h"
#include "extensions/mirror/images/mirrored_manifests.h"

namespace hansa::mirror {

inline constexpr std::size_t max_remembered_listing_bytes = 16 * MiB;

class SyncedTimes {
 public:
  using Tags = std::shared_ptr<const std::vector<oci::Tag>>;  // Sorted.

  SyncedTimes(Context& context, MirroredManifests& manifests) : context_(context), manifests_(manifests) {}

  // Call it before each copy. Further calls with the same object do nothing.
  io::Task<void> note_listing(MirroredRepository target, Tags listed);
  // Returns a guess, or nullopt if the tag counts as pushed at its arrival. The repository must have the image.
  io::Task<Result<std::optional<oci::PushTime>>> time_of(MirroredRepository target, oci::Tag tag, oci::Digest digest);

 private:
  struct Listing {
    Tags tags;
    std::int64_t seen_ms = 0;
    std::vector<oci::Tag> added = {};  // Since the previous listing, if that is known. Only the tags that rules count.
  };

  Context& context_;
  MirroredManifests& manifests_;
  LruCache<std::string, const Listing> listings_{{.weight = max_remembered_listing_bytes}};
};

}  // namespace hansa::mirror
