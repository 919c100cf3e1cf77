// Planners for the history of tags (docs/design/history.md). The rules in plan.h apply.
//
// An entry keeps content for as long as its record says so. Garbage collection therefore needs no setting, and a hold
// ends only by one of the commits below.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "catalog/plan/plan.h"
#include "catalog/query/holds.h"

namespace hansa::catalog {

inline constexpr std::size_t max_history_tag_bytes = 48 * KiB;  // Of the tags in one entry.
inline constexpr std::size_t max_history_entry_bytes = max_history_tag_bytes + 8 * KiB;
inline constexpr std::size_t max_entries_per_commit = 100;
// A change whose clock is further behind the previous change of its tag than this keeps its own time.
inline constexpr std::int64_t max_clock_skew_ms = 10'000;

// The functions may be called on any thread.
struct HistoryRules {
  std::function<Result<bool>(Snapshot&, const oci::RepositoryName&)> keeps_content;
  // May refuse a push that adds a manifest or changes a tag, and any other replacement of a tag except a restore, whose
  // limit depends on its caller. Removals are never refused: what they can add to the history is bounded by the pushes.
  std::function<Result<void>(Snapshot&, const oci::RepositoryName&, bool adds_manifest)> admit = nullptr;
  std::function<void(const ActivityRecord&)> on_commit = nullptr;
};

// Adds an entry to a plan that has a cause and changes a visible tag, deletes a manifest or brings a deleted one back,
// and returns it. Fails like HistoryRules::admit, with ErrorCode::too_many beyond max_history_tag_bytes, and with
// ErrorCode::referenced if the plan deletes a blob that no tombstone could protect.
Result<std::optional<ActivityRecord>> add_tag_history(const Planning& planning, const HistoryRules& rules, Plan& plan);

// Ends the holds of as many of these entries as fit in a commit. The plan is empty if none keeps anything.
Result<Plan> plan_release_entries(const Planning& planning, std::span<const std::string> keys);

enum class Dropping : std::uint8_t { old_entries, whole_history };
// Removes up to max_entries_per_commit entries. Dropping::old_entries also raises DroppedActivity.
Result<Plan> plan_drop_entries(const Planning& planning, std::span<const std::string> keys, Dropping what);

// What a purge of one digest concerns in its repository.
struct PurgeSet {
  // The manifests and tombstones that are the digest or contain it. All their holds end.
  std::set<oci::Digest> images;
  // Their children and attachments. Anybody can declare an image to be a part, so one that has or had a tag of its own,
  // or that belongs to an image outside the set, is not among them.
  std::set<oci::Digest> parts;
  // Nor is one without a subject that a client has deleted by its digest, since it may have been used by that digest.
  std::set<oci::Digest> spared;
};
// Fails with ErrorCode::too_many if there are tens of thousands, and with ErrorCode::unavailable as require_loaded().
Result<PurgeSet> purge_set(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest);

// Ends some holds of `what`, or of the whole repository if that is null, and marks some tombstones as purged. Repeat
// it until the plan is empty. The commit conflicts with a concurrent restore. Holds and tombstones that arose
// after the revision `until` stay, because the caller has not checked their age.
Result<Plan> plan_purge(const Planning& planning, const oci::RepositoryName& name, const PurgeSet* what,
                        Revision until = after_all_revisions);

}  // namespace hansa::catalog
