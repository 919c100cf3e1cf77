// Queries about mirrored content (docs/design/mirror.md). They follow the rules of Snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "catalog/query/snapshot.h"
#include "catalog/records/mirror_records.h"

namespace hansa::catalog {

// A manifest of a cache.
struct MirroredManifest {
  oci::Digest digest;
  std::string upstream;  // upstream::Client::name().
  oci::ManifestKind kind = oci::ManifestKind::image;
  std::uint64_t size = 0;      // Of the body, in bytes.
  std::int64_t stored_ms = 0;  // Wall-clock time.
  Revision mod = 0;
  std::optional<oci::Digest> subject;
  std::vector<oci::Tag> tags;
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

// A blob that came from an upstream and belongs to no manifest of its repository, as when a client has the manifest
// already. The blob of a deleted manifest counts only if it was pulled again since.
struct UnattachedBlob {
  oci::Digest digest;
  Stored<LinkRecord> link;
};

class MirroredLinks {
 public:
  struct Page {
    std::vector<UnattachedBlob> blobs;  // May be empty although `next` is set.
    std::optional<std::int64_t> next;   // The value of `after` for the next page; nullopt at the end.
  };
  explicit MirroredLinks(Snapshot& view) : view_(view) {}
  // Scans at most `scan` links of the repository. `after` is 0 for the first page.
  Result<Page> unattached(const oci::RepositoryName& name, std::int64_t after, std::size_t scan);

 private:
  Snapshot& view_;
};

// The revisions of a tag's record and of its PendingTag. Each is 0 if the record is absent.
struct TagVersion {
  Revision tag = 0;
  Revision pending = 0;
  bool operator==(const TagVersion&) const = default;
};

// A tag as a client of the mirror sees it.
struct MirrorTag {
  TagVersion version;
  std::optional<oci::Digest> digest;  // Unset if there is no such tag.
  std::string upstream;               // Empty if the tag was pushed or imported.
  bool pushed = false;                // It has no upstream, and its repository is hosted.
  // It counts as pushed, but an import wrote it, so the former registry may have copied it from an upstream.
  bool has_unknown_origin = false;
  bool pending = false;  // `digest` comes from a PendingTag, so Snapshot::tag() does not know it.
};
Result<MirrorTag> mirror_tag(Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag);

Result<std::optional<Stored<IncompleteManifest>>> incomplete_manifest(Snapshot& view, const oci::RepositoryName& name,
                                                                      const oci::Digest& digest);
// Returns true if the record has reached incomplete_lifetime. It then protects nothing, even if no mirror removes it.
Result<bool> has_expired(Snapshot& view, const Stored<IncompleteManifest>& manifest);

struct IncompleteId {
  oci::RepositoryName repository;
  oci::Digest digest;
};
// Lists the incomplete manifests of all repositories, in the order of their keys.
Result<std::vector<IncompleteId>> list_incomplete(Snapshot& view, const std::optional<IncompleteId>& after,
                                                  std::size_t limit);

// What incomplete manifests claim about a blob. The values have not been checked against the blob's content.
struct AwaitedBlob {
  std::string upstream;
  std::string media_type;
  std::optional<std::uint64_t> size;  // Unset if the manifests disagree.
};
// Returns nullopt unless an unexpired incomplete manifest of the repository needs the blob.
Result<std::optional<AwaitedBlob>> find_awaited_blob(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& digest);

}  // namespace hansa::catalog
