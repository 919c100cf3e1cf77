// Planners for pull statistics. The rules in plan.h apply. Each node writes its counts as batches at pulls/<node>/<id>.
// A single task folds (merges) batches into the statistics (pull_editor.h) and deletes them in the same commit, so no
// pull is counted twice.
//
// After an unknown outcome, a node writes the batch again under the same id. folded-batches/<node> lists the batches
// that were already folded. Every batch write compares that key and every fold writes it, so a delayed first attempt
// fails.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "catalog/plan/plan.h"
#include "catalog/records/member_records.h"

namespace hansa::catalog {

inline constexpr std::size_t max_batch_bytes = 64 * 1024;  // Maximum size of a batch record.
inline constexpr std::size_t max_folded = 32;  // Folded batch ids kept per node. A node has only one batch outstanding.
// Limits per fold, chosen so that it fits in one commit.
inline constexpr std::size_t max_fold_batches = 25;
inline constexpr std::size_t max_fold_writes = 80;  // The last repository and its batch may add 28.
// Nothing further is added once this size is reached. meta::max_commit_bytes must also hold the statistics of the
// last repository (164 KiB), the rest of a batch (64 KiB), and the keys and the records of folded batches (70 KiB).
inline constexpr std::size_t max_fold_bytes = 80 * 1024;

using PullsByRepository = std::map<std::string, PullCounts>;

// Adds `count` to the entry for `digest` and, unless `tag` is empty, to the entry for the tag.
void add_pulls(PullsByRepository& to, const std::string& repository, const std::string& digest, const std::string& tag,
               const PullCount& count);

// Removes up to one batch of counts from `pending` and returns it. REQUIRES: `pending` is not empty.
PullBatchRecord take_batch(PullsByRepository& pending);

// Writes a batch. The plan is empty if it was already written or folded. Fails with ErrorCode::too_many if it exceeds
// max_batch_bytes.
Result<Plan> plan_pulls(const Planning& planning, std::string_view node, std::string_view batch,
                        const PullBatchRecord& counts);

// Folds the first batches into the statistics. If a batch does not fit completely, its remainder is written back. The
// plan is empty if there are no batches.
Result<Plan> plan_fold(const Planning& planning, const TaskLeadership& task);

// Removes the last pulls of the tags and manifests that can no longer be restored, from some pages after the position
// `after`, which is empty at first. Sets `next` to the position for the next commit, or to nullopt at the end.
Result<Plan> plan_sweep_pulls(const Planning& planning, const oci::RepositoryName& name, const std::string& after,
                              std::optional<std::string>& next);

// Raises the statistics of the existing tags and manifests to the counts of another registry, as far as one commit
// allows. Repeat it until the plan is empty.
Result<Plan> plan_import_pulls(const Planning& planning, const oci::RepositoryName& name, const PullCounts& counts);
// Takes the last pulls of a paired site where they are later, as far as one commit allows, and changes no count. Their
// `measured_ms` is a lower bound on their age. Repeat it until the plan is empty, as it is in a format without pages.
Result<Plan> plan_merge_last_pulls(const Planning& planning, const oci::RepositoryName& name, const PullCounts& pulls);
// Records at imported-pulls/<source> that all counts of `source` were imported. The plan is empty if that is recorded.
Result<Plan> plan_finish_pull_import(const Planning& planning, std::string_view source);
Result<bool> pulls_were_imported(Snapshot& view, std::string_view source);

}  // namespace hansa::catalog
