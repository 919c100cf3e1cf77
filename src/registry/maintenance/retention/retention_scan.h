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
  bool waits = false;             // It must stay for now. See Decision::waits.
};

// Hypothetical changes that an evaluation applies on top of the stored tags. A record sets the tag, and needs only its
// digest and the fields that order pushes. Nullopt deletes the tag.
using TagEdits = std::map<oci::Tag, std::optional<catalog::TagRecord>>;

// Returns the tags to remove now. Two kinds of tags have stricter rules:
// - The tag of an attachment (base/oci/attachment.h), such as sha256-<hex>.sig, is included only if the policy removes
//   referrers, the subject no longer exists and the tag is at least `grace` old.
// - A tag that spells out the digest of its own manifest is included only if KeepRules::names_digest_tag() is true for
//   it. Tools such as imgpkg use these tags to keep the images of a bundle.
Result<std::vector<Expiring>> expiring_tags(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const RetentionPolicy& policy, io::Duration grace,
                                            const TagEdits& assumed = {});

// Returns the tags whose push times are unconfirmed guesses. Attachments are omitted, because no rule counts them.
Result<std::vector<catalog::ExpiringTag>> guessed_tags(catalog::Catalog& catalog, const oci::RepositoryName& name);

// Tags that a mirror should not copy. With a digest, this holds only while the upstream's tag has that digest. With
// nullopt, it holds for any digest.
using UnretainedTags = std::map<oci::Tag, std::optional<oci::Digest>>;
// Returns those of the `offered` tags that the repository lacks and that the policy would remove if a mirror copied
// them in this order. A tag that retention has removed before is judged by its former age. A new tag that is not a
// version number has an unknown age, so it is listed only if no pattern of the policy matches it.
Result<UnretainedTags> unretained_tags(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                       const RetentionPolicy& policy, const std::vector<oci::Tag>& offered);

// Returns the untagged manifests that `rules` keep although they have been unreferenced for `grace`. Younger manifests
// are not evaluated and do not count towards any limit, because an index that is pushed next may list them.
Result<std::set<oci::Digest>> kept_untagged(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const KeepRules& rules, const catalog::SweepAge& grace);

}  // namespace hansa::maintenance
