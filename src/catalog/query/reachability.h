// Queries that follow the references between the manifests of a repository. They read the transaction of a Snapshot,
// and have its errors and its thread rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "catalog/query/snapshot.h"

namespace hansa::catalog {

class Reachability {
 public:
  // A manifest push that has not been committed.
  struct Push {
    const oci::Digest& digest;
    const oci::Manifest& manifest;
    const std::vector<oci::Tag>& tags;
  };
  using TagFilter = std::function<bool(std::string_view)>;

  explicit Reachability(Snapshot& view) : view_(view) {}

  enum class Order : std::uint8_t { newest_first, oldest_first };
  // The place of a manifest in the order of arrival. A later arrival is always greater.
  struct Arrival {
    Revision create = 0;
    oci::Digest digest;
  };
  // Lists the referrers that belong to `subject` and arrived after `after`. The time does not depend on their number.
  Result<std::vector<Arrival>> referrers_of(const oci::RepositoryName& name, const oci::Digest& subject,
                                            const std::optional<Arrival>& after, std::size_t limit, Order order);

  // Returns the first `limit` indexes of the repository that list `child`.
  Result<std::vector<oci::Digest>> indexes_of(const oci::RepositoryName& name, const oci::Digest& child,
                                              std::size_t limit, Order order = Order::newest_first);

  // Returns true if an index of the repository lists both manifests.
  Result<bool> share_index(const oci::RepositoryName& name, const oci::Digest& one, const oci::Digest& other);

  // Returns true if the record of a tag names the manifest, even if the deletion of the manifest hides it (H13).
  Result<bool> has_tag_record(const oci::RepositoryName& name, const oci::Digest& digest);

  // Returns the revision at which the latest manifest that references `digest` was removed, or 0 if none of them has a
  // tombstone.
  Result<Revision> last_parent_removal(const oci::RepositoryName& name, const oci::Digest& digest);

  // Returns the revision at which the manifest or blob last lost a tag, a parent or its subject, or 0. A rebuilt view
  // does not know of the tags that were lost before.
  Result<Revision> last_release(const oci::RepositoryName& name, const oci::Digest& digest);

  // Return true if a tag keeps the manifest or blob, directly or through manifests and subjects. It then gets a full
  // grace period when that ends (H6). The search is bounded, so the result may be false although there is such a tag.
  Result<bool> tag_keeps_manifest(const oci::RepositoryName& name, const oci::Digest& digest);
  Result<bool> tag_keeps_blob(const oci::RepositoryName& name, const oci::Digest& digest);

  // Returns the total size of the distinct manifests, configs and layers that the tags selected by `counts` reach,
  // according to their descriptors. With `push`, returns the size after that push. Absent foreign layers and
  // children do not count. The time is proportional to the number of references, so call it on a pool thread.
  // Fails with ErrorCode::unavailable if it reaches a manifest whose references are not loaded (H15).
  Result<std::uint64_t> tagged_bytes(const oci::RepositoryName& name, const TagFilter& counts,
                                     const Push* push = nullptr);

  // Does the same for all manifests that clients have pushed, with or without a tag.
  Result<std::uint64_t> pushed_bytes(const oci::RepositoryName& name, const Push* push = nullptr);

  // Does the same for the pushed manifest alone, with its children. The time does not depend on the other images.
  Result<std::uint64_t> image_bytes(const oci::RepositoryName& name, const Push& push);

  // Returns true if a manifest or tombstone names the digest as a foreign layer or as a child. Both may be absent when
  // the manifest is pushed, and a client can upload them as blobs afterwards.
  Result<bool> is_optional_part(const oci::RepositoryName& name, const oci::Digest& digest);
  // Like pushed_bytes(), but also counts the uploaded optional parts of deleted and of mirrored manifests.
  Result<std::uint64_t> bytes_with_optional_parts(const oci::RepositoryName& name);

  // Counts the clients' repositories with a manifest that is not mirrored. It reads one row for each repository.
  Result<std::uint64_t> repositories_with_manifests();

 private:
  class SizeWalk;
  Result<bool> tag_keeps(const oci::RepositoryName& name, const oci::Digest& digest, bool as_blob);

  Snapshot& view_;
};

}  // namespace hansa::catalog
