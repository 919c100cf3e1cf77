// Scans one repository in the catalog and evaluates a retention policy for it.
//
// Each page is read from its own snapshot, so that no snapshot is held for long. Concurrent changes are safe because
// the commits that follow compare every record that a decision was based on.
//
// The functions block, so call them on a pool thread. They fail with ErrorCode::too_many if the repository exceeds
// `max_scanned`, and pass on the catalog's errors.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/plan/plan_retention.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::maintenance {

inline constexpr std::size_t max_scanned = 1'000'000;  // The limit on tags, or untagged manifests, per repository.

// A tag that the policy removes.
struct Expiring {
  catalog::ExpiringTag tag;
  oci::Digest digest;
  std::string reason;
  bool depends_on_pulls = false;  // A pull could have kept it.
};

// Changes of tags that an evaluation takes as made. A record needs its digest and push order. Nullopt is a deletion.
using TagEdits = std::map<oci::Tag, std::optional<catalog::TagRecord>>;

// Returns the tags to remove now. The tag of an attachment (base/oci/attachment.h) is included only if the policy
// removes referrers, the subject no longer exists and the tag is at least `grace` old. A tag that names its own
// manifest is included only under an entry that names such tags, because a bundle may need the image.
Result<std::vector<Expiring>> expiring_tags(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const RetentionPolicy& policy, io::Duration grace,
                                            const TagEdits& assumed = {});

// Returns those of the `offered` tags that the repository lacks and that the policy would remove if a mirror copied
// them in this order. A tag that retention has removed counts with its former age, and comes with its former digest, to
// which the result is limited. A new tag that is no version has an unknown age, so it is listed only if no pattern
// matches it.
using UnretainedTags = std::map<oci::Tag, std::optional<oci::Digest>>;
Result<UnretainedTags> unretained_tags(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                       const RetentionPolicy& policy, const std::vector<oci::Tag>& offered);

// Returns the untagged manifests that `rules` keep although they have been unreferenced for `grace`. Younger manifests
// are not evaluated and do not count towards any limit, because an index that is pushed next may list them.
Result<std::set<oci::Digest>> kept_untagged(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const KeepRules& rules, const catalog::SweepAge& grace);

}  // namespace hansa::maintenance
