// Queries about links that a manifest makes redundant, and about the blobs that have lost them
// (docs/adr/0086-redundant-records.md). They read the transaction of a Snapshot, and have its errors and thread rule.
#pragma once

#include <optional>

#include "catalog/query/snapshot.h"

namespace hansa::catalog {

class CoveredLinks {
 public:
  explicit CoveredLinks(Snapshot& view) : view_(view) {}

  // Returns a manifest of the repository that states all that the link of the blob does, if both have reached `age`.
  // Returns nullopt if the link must stay or is absent.
  Result<std::optional<ManifestState>> cover_of(const oci::RepositoryName& name, const oci::Digest& blob,
                                                const SweepAge& age);

  // Returns a manifest that a client has recently deleted, and whose tombstone keeps the blob present in place of a
  // link. A pull in progress can then finish, and a HEAD keeps its promise (P7). Returns nullopt if the blob has a link
  // or is a manifest, even a deleted one, because that record then decides (P8).
  Result<std::optional<oci::Digest>> deleted_cover_of(const oci::RepositoryName& name, const oci::Digest& blob);

  // Returns true if any blob of the repository has a deleted_cover_of(). Its time grows with the repository.
  Result<bool> has_deleted_cover(const oci::RepositoryName& name);

  // Returns true if a manifest or tombstone of the repository has the blob as its config or as a layer.
  Result<bool> is_layer(const oci::RepositoryName& name, const oci::Digest& blob);

  // Returns true if any repository has such a reference and no link. The blob may then have been referenced for longer
  // than Snapshot::referenced_since() says.
  Result<bool> has_unlinked_reference(const oci::Digest& blob);

  // Fails with ErrorCode::unavailable if the view lacks the references of a pushed image of the repository (H15). That
  // image may be all that makes a blob present, so call this before telling a client that `blob` is absent.
  Result<void> require_known_absence(const oci::RepositoryName& name, const oci::Digest& blob);

  struct Unlinked {
    oci::Digest digest;
    std::uint64_t size = 0;  // In bytes, as the manifest declares it.
  };
  // Returns the blobs of a manifest or tombstone that have no link, and for which Snapshot::parent_of() names no other
  // manifest. A walk over all manifests thus meets each unlinked blob, and a shared one only once.
  Result<std::vector<Unlinked>> unlinked_blobs(const oci::RepositoryName& name, const oci::Digest& manifest);

 private:
  Snapshot& view_;
};

}  // namespace hansa::catalog
