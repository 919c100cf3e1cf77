// Queries about mirrored content (docs/design/mirror.md). They follow the rules of Snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "catalog/query/snapshot.h"

namespace hansa::catalog {

// A manifest that came from an upstream, and that no client has pushed.
struct MirroredManifest {
  oci::Digest digest;
  std::string upstream;  // upstream::Client::name().
  oci::ManifestKind kind = oci::ManifestKind::image;
  std::uint64_t size = 0;      // Of the body, in bytes.
  std::int64_t stored_ms = 0;  // Wall-clock time.
  Revision mod = 0;
  std::optional<oci::Digest> subject;
  std::vector<oci::Tag> tags;
  bool has_pushed_tag = false;  // If so, it cannot be evicted.
  struct Blob {
    oci::Digest digest;
    std::uint64_t size = 0;
  };
  std::vector<Blob> blobs;
  std::vector<oci::Digest> children;  // Some of them may be absent.
};

struct MirroredPage {
  std::vector<MirroredManifest> manifests;  // In digest order. May be empty although `next` is set.
  std::optional<oci::Digest> next;          // The value of `after` for the next page; nullopt at the end.
};

// Scans at most `scan` manifests of the repository. Incomplete manifests are not listed, because they expire.
Result<MirroredPage> list_mirrored(Snapshot& view, const oci::RepositoryName& name,
                                   const std::optional<oci::Digest>& after, std::size_t scan);

}  // namespace hansa::catalog
