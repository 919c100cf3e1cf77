// Planners for mirrored content (docs/design/mirror.md). They follow the rules in plan.h.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "catalog/plan/plan.h"
#include "catalog/query/mirrored.h"

namespace hansa::catalog {

// Returns true if `source` may set the tag. An upstream moves only the tags that came from it. In a repository that was
// turned into a cache, a tag without an upstream follows the first one that has it.
inline bool follows(const MirrorTag& tag, const KindClaim& source) {
  return !tag.pushed && (tag.upstream.empty() || source.has_address(tag.upstream));
}

// A tag to set, and its version before the upstream was asked. A planner fails with ErrorCode::precondition if the tag
// came from a client or another upstream, or if it has changed since and does not point to the wanted manifest.
struct TagClaim {
  oci::Tag tag;
  TagVersion seen;
  std::optional<oci::PushTime> pushed = {};  // If unset, the tag counts as pushed at its arrival.
};

struct MirrorChange {
  oci::RepositoryName repository;
  oci::Digest digest;
  KindClaim source;  // A planner that adds content also fails as claim_kind() and require_unpurged() do.
  std::optional<TagClaim> claim = std::nullopt;
};

// Records an incomplete manifest, whose `body` the caller has verified. Works like plan_mirror_tag() if the manifest
// exists. Fails with ErrorCode::too_many at a limit of mirror_records.h; the caller must then fetch the blobs first.
Result<Plan> plan_add_incomplete(const Planning& planning, const MirrorChange& change, const std::string& media_type,
                                 const std::string& body);

// Stores a mirrored manifest with the checks and errors of plan_put_manifest(). `put` has no tags. The commit replaces
// the incomplete manifest, if there is one, and sets its pending tags. An existing manifest is not rewritten.
Result<Plan> plan_mirror_manifest(const Planning& planning, const MirrorChange& change, ManifestPut put);

// Works like plan_mirror_manifest() for a manifest that exists, and fails with ErrorCode::not_found otherwise.
Result<Plan> plan_mirror_tag(const Planning& planning, const MirrorChange& change);

// New values for the fields of TagRecord that say which upstream a tag follows.
struct TagOrigin {
  oci::Tag tag;
  Revision mod = 0;  // Of the record that the caller has judged.
  std::string upstream = {};
  std::string conflict = {};
  bool kept = false;
};
// Rewrites the tags without changing their digests, times or order. Fails with ErrorCode::precondition if one of them
// has changed or was deleted. REQUIRES: there are at most max_sweep_records tags.
Result<Plan> plan_set_tag_origins(const Planning& planning, const oci::RepositoryName& name,
                                  std::span<const TagOrigin> origins);

// Remove an incomplete manifest with its pending tags, or one pending tag. The plan is empty if there is none.
Result<Plan> plan_remove_incomplete(const Planning& planning, const oci::RepositoryName& name,
                                    const oci::Digest& digest);
Result<Plan> plan_remove_pending_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag);

// Deletes a manifest of a cache and its tags, like plan_delete_manifest(). Garbage collection removes the blobs that
// nothing else references. Evict an index before its children. The plan is empty if the manifest is absent. Fails with
// ErrorCode::referenced if the repository is hosted, or if an index lists the manifest.
Result<Plan> plan_evict(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                        const std::optional<TaskLeadership>& task = std::nullopt);

// Deletes a manifest because `source` no longer has it. The plan is empty unless the manifest and all its tags came
// from that upstream, and the tags are those of attachments. Fails like plan_delete_manifest().
Result<Plan> plan_remove_mirrored_attachment(const Planning& planning, const oci::RepositoryName& name,
                                             const oci::Digest& digest, const KindClaim& source);

// Rewrites the link of a mirrored blob that no manifest needs, so that its age is the time since its last use. The plan
// is empty for any other blob, and if the link is younger than `min_age` ticks.
Result<Plan> plan_note_blob_use(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                std::uint64_t min_age);
// Deletes a mirrored blob that no manifest needs, like plan_delete_blob(). The plan is empty unless its link still has
// the revision `mod`, so a blob that was used or pushed meanwhile stays.
Result<Plan> plan_evict_blob(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                             Revision mod, const TaskLeadership& task);

// Deletes a tag that came from `source`, because that upstream no longer has it. The plan is empty for any other tag.
Result<Plan> plan_remove_mirrored_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag,
                                      const KindClaim& source);
// Deletes the records that retention saved when it removed these tags (plan_retention.h). It considers only the first
// max_sweep_records tags.
Result<Plan> plan_forget_expired(const Planning& planning, const oci::RepositoryName& name,
                                 const std::vector<oci::Tag>& tags);

}  // namespace hansa::catalog
