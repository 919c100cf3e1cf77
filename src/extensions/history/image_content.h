// Finds what belonged to an image at an earlier moment. The functions follow the rules of catalog::Snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "catalog/query/history.h"

namespace hansa::history {

inline constexpr std::size_t max_examined_changes = 100;  // Of one tag or digest.

// A time, or an entry of the history. Entries are compared by their commits, because the clocks of nodes differ.
struct Moment {
  std::optional<std::int64_t> time_ms = {};  // Unset for the present.
  catalog::Revision commit = 0;              // These two are set only for an entry.
  std::string key = {};
};
Result<Moment> moment_of(catalog::Snapshot& view, const catalog::ChangeRow& change);
// Returns the first change of a ChangeRow::name after the moment. Its `from` is the value at that moment.
Result<std::optional<catalog::ChangeRow>> first_change_after(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                             std::string_view changed, const Moment& moment);

struct ImageContent {
  bool available = false;           // The manifest is present or kept.
  std::set<oci::Digest> reached;    // The manifest and all its parts that are present or kept.
  std::vector<oci::Digest> absent;  // The kept manifests to push: children before their index, referrers after it.
  std::vector<oci::Digest> returning_referrers;  // The attachments among `absent`.
  std::vector<oci::Digest> withdrawn_referrers;  // They are kept, but had been deleted by that moment.
  std::size_t lost_children = 0;  // Neither present nor kept. An index may also have been pushed without them.
  std::size_t examined = 0;       // The number of manifests and tombstones that were read.
  bool truncated = false;         // The image exceeds a limit of oci::ImageWalk, so the lists are incomplete.
};

// Returns the image with the referrers that existed at the moment. A signature that was deleted earlier stays deleted,
// because that is how a signer withdraws it. Fails with ErrorCode::unavailable while references are loading.
Result<ImageContent> content_of(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                const Moment& moment);

}  // namespace hansa::history
