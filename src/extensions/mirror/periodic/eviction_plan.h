// Chooses the mirrored images to evict, as a pure function. See docs/design/periodic-sync.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "catalog/query/mirrored.h"
#include "extensions/mirror/periodic/report.h"

namespace hansa::mirror::periodic {

// One mirrored manifest of an upstream, or one of its blobs that has no manifest.
struct Candidate {
  oci::RepositoryName repository;
  catalog::MirroredManifest manifest;
  std::int64_t used_ms = 0;  // When it was last pulled or, if that is later, stored.
  bool kept = false;         // No rule can fetch it again, or an incomplete manifest needs it.
  bool is_child = false;     // Some index lists it, which may be that of another upstream.
  bool is_blob = false;      // `manifest` has only the blob's digest and size, and the revision of its link.
};

struct Victim {
  std::size_t index = 0;          // In the candidates.
  std::uint64_t freed_bytes = 0;  // What no other candidate needs once the earlier victims are gone.
  bool begins_image = false;      // Otherwise it is a part of the previous victim that does.
  std::int64_t used_ms = 0;       // Of the image.
};

struct EvictionPlan {
  Usage usage;  // Before the eviction.
  // In the order of deletion: the least recently used image first, and each manifest before its children, referrers
  // and signatures.
  std::vector<Victim> victims;
};

// Takes victims until at most `limit` bytes remain, or only kept manifests and their parts. A limit of 0 means no
// limit, and the plan then has only the usage. An image counts as used when any of its parts is used.
EvictionPlan choose_victims(const std::vector<Candidate>& candidates, std::uint64_t limit);

}  // namespace hansa::mirror::periodic
