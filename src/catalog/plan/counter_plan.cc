#include "catalog/plan/counter_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "catalog/plan/pull_editor.h"
#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

constexpr std::size_t repository_overhead = 16;  // JSON bytes per repository.
constexpr std::size_t swept_pull_pages = 32;     // Pages that one commit examines.

std::string pull_import_key(std::string_view source) {
  return key_name::imported_pulls + std::string(source);
}

// Returns the end of the current tick on the GC clock, which is an upper bound for the time of any earlier pull.
Result<std::int64_t> end_of_tick(Snapshot& view) {
  HANSA_TRY(const auto tick, view.tick());
  return tick ? tick->record.measured_ms + tick->record.length_ms : 0;
}

class Fold {
 public:
  Fold(const Planning& planning, const TaskLeadership& task) : planning_(planning), draft_(planning.operation) {
    draft_.same_create(task.key, task.create);
  }

  // Returns false if the fold is full and took only part of the batch.
  Result<bool> take(PullBatch batch) {
    auto& repositories = batch.record.repositories;
    while (!repositories.empty()) {
      const auto first = repositories.begin();
      HANSA_TRY(const bool taken, take_repository(first->first, first->second));
      if (!taken) break;
      repositories.erase(first);
    }
    const std::string key = keys::pulls(batch.node, batch.batch);
    draft_.same(key, batch.mod);
    if (!repositories.empty()) {
      draft_.put(key, batch.record);
      return false;
    }
    draft_.remove(key);
    HANSA_RETURN_IF_ERROR(note_folded(batch));
    return true;
  }

  Result<Plan> plan() && {
    for (auto& [name, editor] : editors_) HANSA_RETURN_IF_ERROR(std::move(editor).finish(draft_));
    for (auto& [node, entry] : folded_) {
      draft_.replace(keys::folded(node), entry.mod, entry.record);
    }
    return std::move(draft_).plan();
  }

 private:
  bool is_full() const {
    std::size_t writes = draft_.writes() + folded_.size();
    std::size_t bytes = 0;
    for (const auto& [name, editor] : editors_) {
      writes += editor.writes();
      bytes += editor.bytes();
    }
    return writes >= max_fold_writes || bytes >= max_fold_bytes;
  }

  // Removes what it takes from `counts`. Returns false if some remain.
  Result<bool> take_repository(const std::string& name, PullCounts& counts) {
    if (is_full()) return false;
    const auto parsed = oci::RepositoryName::parse(name);
    if (!parsed) return true;  // No repository can have this name.
    if (!editors_.contains(name)) {
      HANSA_TRY(PullEditor opened, PullEditor::open(planning_, *parsed));
      editors_.emplace(name, std::move(opened));
    }
    PullEditor& editor = editors_.at(name);
    for (; !counts.empty(); counts.erase(counts.begin())) {
      if (is_full()) return false;
      HANSA_RETURN_IF_ERROR(editor.add(counts.begin()->first, counts.begin()->second));
    }
    return true;
  }

  Result<void> note_folded(const PullBatch& batch) {
    auto found = folded_.find(batch.node);
    if (found == folded_.end()) {
      HANSA_TRY(auto stored, planning_.view.folded(batch.node));
      found = folded_.emplace(batch.node, std::move(stored).value_or(Stored<FoldedRecord>())).first;
    }
    auto& batches = found->second.record.batches;
    batches.push_back(batch.batch);
    if (batches.size() > max_folded) batches.erase(batches.begin());
    return {};
  }

  const Planning& planning_;
  Draft draft_;
  std::map<std::string, PullEditor> editors_;  // By repository.
  std::map<std::string, Stored<FoldedRecord>> folded_;
};

}  // namespace

void add_pulls(PullsByRepository& to, const std::string& repository, const std::string& digest, const std::string& tag,
               const PullCount& count) {
  PullCounts& counts = to[repository];
  merge_pulls(counts[digest], count);
  if (!tag.empty()) merge_pulls(counts[":" + tag], count);
}

PullBatchRecord take_batch(PullsByRepository& pending) {
  PullBatchRecord batch;
  std::size_t bytes = pull_record_overhead;
  while (!pending.empty()) {
    const auto repository = pending.begin();
    PullCounts& counts = repository->second;
    bytes += repository->first.size() + repository_overhead;
    while (!counts.empty()) {
      bytes += counts.begin()->first.size() + pull_entry_overhead;
      if (bytes > max_batch_bytes) return batch;
      batch.repositories[repository->first].insert(counts.extract(counts.begin()));
    }
    pending.erase(repository);
  }
  return batch;
}

Result<Plan> plan_pulls(const Planning& planning, std::string_view node, std::string_view batch,
                        const PullBatchRecord& counts) {
  const std::string key = keys::pulls(node, batch);
  HANSA_TRY(const Revision present, planning.view.mod_of(key));
  if (present != 0) return Plan{};
  HANSA_TRY(const auto folded, planning.view.folded(node));
  if (folded && std::ranges::find(folded->record.batches, batch) != folded->record.batches.end()) return Plan{};
  PullBatchRecord record = counts;
  record.operation = planning.operation;
  HANSA_TRY(const std::int64_t measured, end_of_tick(planning.view));
  for (auto& [repository, pulled] : record.repositories) {
    for (auto& [reference, count] : pulled) count.measured_ms = measured;
  }
  std::string value = encode(record);
  if (value.size() > max_batch_bytes) {
    return make_error(ErrorCode::too_many,
                      fmt::format("a pull batch of {} bytes exceeds the limit of {}", value.size(), max_batch_bytes));
  }
  Draft draft(planning.operation);
  draft.same(keys::folded(node), folded ? folded->mod : 0);
  draft.same(key, 0).put(key, std::move(value));
  return std::move(draft).plan();
}

Result<Plan> plan_fold(const Planning& planning, const TaskLeadership& task) {
  HANSA_TRY(auto batches, planning.view.pull_batches(max_fold_batches));
  if (batches.empty()) return Plan{};
  Fold fold(planning, task);
  for (PullBatch& batch : batches) {
    HANSA_TRY(const bool whole, fold.take(std::move(batch)));
    if (!whole) break;
  }
  return std::move(fold).plan();
}

Result<Plan> plan_sweep_pulls(const Planning& planning, const oci::RepositoryName& name, const std::string& after,
                              std::optional<std::string>& next) {
  HANSA_TRY(PullEditor editor, PullEditor::open(planning, name));
  next = after;
  for (std::size_t i = 0; i < swept_pull_pages && next; ++i) {
    HANSA_TRY(next, editor.sweep_page(*next));
    if (next->empty()) next.reset();
  }
  if (editor.writes() == 1) return Plan{};
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(std::move(editor).finish(draft));
  return std::move(draft).plan();
}

Result<Plan> plan_import_pulls(const Planning& planning, const oci::RepositoryName& name, const PullCounts& counts) {
  HANSA_TRY(PullEditor editor, PullEditor::open(planning, name));
  // The other registry's clock is not trusted (P10), so retention counts the age of these pulls from now.
  HANSA_TRY(const std::int64_t measured, end_of_tick(planning.view));
  for (const auto& [reference, count] : counts) {
    if (editor.writes() >= max_fold_writes || editor.bytes() >= max_fold_bytes) break;
    HANSA_TRY(const bool exists, reference_exists(planning.view, name, reference));
    if (!exists) continue;
    HANSA_TRY(const PullCount known, editor.count_of(reference));
    if (count.pulls <= known.pulls) continue;
    const PullCount missing{count.pulls - known.pulls, count.last_ms, known.measured_ms == 0 ? measured : 0};
    HANSA_RETURN_IF_ERROR(editor.add(reference, missing));
  }
  if (editor.writes() == 1) return Plan{};
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(std::move(editor).finish(draft));
  return std::move(draft).plan();
}

Result<Plan> plan_merge_last_pulls(const Planning& planning, const oci::RepositoryName& name, const PullCounts& pulls) {
  HANSA_TRY(PullEditor editor, PullEditor::open(planning, name));
  HANSA_TRY(const std::int64_t now, planning.view.measured_now());
  HANSA_TRY(const std::int64_t latest, end_of_tick(planning.view));
  for (const auto& [id, theirs] : pulls) {
    if (editor.writes() >= max_fold_writes || editor.bytes() >= max_fold_bytes) break;
    HANSA_TRY(const PullCount known, editor.count_of(id));
    // An equal wall-clock time marks a pull that has come back, which must not become younger on each trip. An earlier
    // one may come from a clock that is behind, so the age decides (P10).
    if (theirs.last_ms == known.last_ms) continue;
    if (theirs.last_ms < known.last_ms && now - theirs.measured_ms <= known.measured_ms) continue;
    HANSA_RETURN_IF_ERROR(
        editor.add(id, {0, std::max(theirs.last_ms, known.last_ms + 1), latest - theirs.measured_ms}));
  }
  if (editor.writes() == 1) return Plan{};
  editor.mark_site_pulls();
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(std::move(editor).finish(draft));
  return std::move(draft).plan();
}

Result<Plan> plan_finish_pull_import(const Planning& planning, std::string_view source) {
  HANSA_TRY(const bool finished, pulls_were_imported(planning.view, source));
  if (finished) return Plan{};
  return plan_replace(planning, pull_import_key(source), 0, Marker{});
}

Result<bool> pulls_were_imported(Snapshot& view, std::string_view source) {
  return has_record(view, pull_import_key(source));
}

}  // namespace hansa::catalog
