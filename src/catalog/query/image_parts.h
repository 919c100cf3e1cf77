// What belongs to an image. Its parts are the children of an index, the referrers for which oci::belongs_to_subject()
// holds, and the manifests under its attachment tags (base/oci/attachment.h), at any depth. The functions follow the
// rules of Snapshot.
//
// A pusher chooses subjects and tags freely, so being a part proves nothing about the content of a manifest.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <vector>

#include "catalog/query/snapshot.h"

namespace hansa::catalog {

inline constexpr std::size_t max_examined_tags = 10'000;  // Of one manifest.
// The indexes and subjects that are searched above one manifest, at all depths together.
inline constexpr std::size_t max_examined_owners = 256;
inline constexpr std::size_t max_attachments = 20'000;  // Of one manifest.

struct AttachedManifest {
  oci::Digest digest;
  std::optional<oci::Tag> tag = {};  // Unset for a referrer.
};
// Returns all direct attachments of `subject`, which need not exist. Fails with ErrorCode::too_many if there are more
// than `limit`.
Result<std::vector<AttachedManifest>> attachments_of(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& subject, std::size_t limit = max_attachments);

// Returns the manifests to which `digest` is directly attached. They need not exist. Fails with ErrorCode::too_many if
// it has max_examined_tags tags or more.
Result<std::vector<oci::Digest>> subjects_of(Snapshot& view, const oci::RepositoryName& name,
                                             const oci::Digest& digest);

// Returns the subject with which a copy takes the referrer, or nullopt. An attestation of BuildKit is copied only as
// the child of an index, because any other one may describe a build that is unfinished or was aborted.
Result<std::optional<oci::Digest>> subject_in_copies(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& referrer);

// Returns a tag that `wanted` accepts, of the manifest or of one that it is a part of. Returns nullopt if there is
// none. Fails with ErrorCode::too_many if a limit above ends the search before it finds one. As in a copy, an
// attestation of BuildKit is a part only of its indexes.
Result<std::optional<oci::Tag>> find_tag_above(Snapshot& view, const oci::RepositoryName& name,
                                               const oci::Digest& digest,
                                               const std::function<bool(const oci::Tag&)>& wanted);

}  // namespace hansa::catalog
