#include "catalog/plan/plan_objects.h"

#include <ranges>
#include <utility>

#include "base/mutant.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/records/backup_records.h"

namespace hansa::catalog {
namespace {

constexpr std::size_t max_guard_repositories = 4;  // Other repositories that are searched for a record to compare.

Error upload_again(const oci::Digest& digest, const std::string& reason) {
  return make_error(ErrorCode::conflict, Subject::blob,
                    "the content of " + digest.text() + " " + reason + "; upload it again");
}

void draft_object(const ObjectEntry& entry, Draft& draft) {
  draft.replace(keys::object(entry.store, entry.digest), entry.mod, entry.record);
}

// The commit must compare the object's record, which also guards its marker of damage.
Result<void> draft_trash(const Planning& planning, const ObjectEntry& entry, Draft& draft) {
  if (entry.record.damaged) draft.remove(keys::damaged_object(entry.store, entry.digest));
  TrashRecord record;
  record.digest = entry.digest;
  record.object = entry.record.object;
  record.object.checksums.clear();
  const std::string key = keys::trash(entry.store, record.object.key);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  draft.replace(key, mod, record);
  return {};
}

// Compares a record in the repository that has referenced the digest ever since the object record was written, and
// returns false if there is none. While that record exists, no sweeper can have seen the object unreferenced.
Result<bool> compare_reference(const Planning& planning, const oci::RepositoryName& name, const ObjectEntry& entry,
                               Draft& draft) {
  HANSA_TRY(const auto link, planning.view.link(name, entry.digest));
  if (link && !link->record.gone && link->mod <= entry.mod) {
    draft.same(keys::link(name, entry.digest), link->mod);
    return true;
  }
  HANSA_TRY(const auto manifest, planning.view.manifest(name, entry.digest));
  if (!manifest || manifest->create > entry.mod) return false;
  draft.same(keys::manifest(name, entry.digest), manifest->mod);
  return true;
}

// Prefers compares to a write, so that concurrent pushes of a common layer do not conflict with each other.
Result<void> keep_object(const Planning& planning, const oci::RepositoryName& name, ObjectEntry entry, Draft& draft) {
  HANSA_TRY(auto names, planning.view.repositories_with_blob(entry.digest, max_guard_repositories));
  names.push_back(name);
  for (const oci::RepositoryName& candidate : names) {
    HANSA_TRY(const bool compared, compare_reference(planning, candidate, entry, draft));
    if (!compared) continue;
    draft.same(keys::object(entry.store, entry.digest), entry.mod);
    return {};
  }
  draft_object(entry, draft);
  return {};
}

// Makes the commit fail if the sweeper may have deleted the object. The trash can contain the key if an earlier attempt
// of this push was applied unnoticed.
Result<void> require_undeleted(const Planning& planning, const oci::Digest& digest, const ObjectSource& source,
                               Draft& draft) {
  const BucketObject& object = *source.uploaded;
  const std::string trash_key = keys::trash(source.store, object.key);
  HANSA_TRY(const Revision trashed, planning.view.mod_of(trash_key));
  if (object.adopted) {  // No adopted object is deleted while an adoption is still possible.
    if (trashed != 0) draft.erase(trash_key, trashed);
    return {};
  }
  if (trashed != 0) return upload_again(digest, "was garbage collected during the push");
  HANSA_TRY(const auto horizon, object_horizon(planning.view));
  if (object.tick < horizon.record.tick) return upload_again(digest, "took too long to upload");
  draft.same(trash_key, 0).same(std::string(keys::horizon), horizon.mod);
  return {};
}

// Returns true if the push should use the recorded object. Verified bytes replace an adopted object, which may never
// have been read, and an unreferenced one, which may be gone if the metadata was restored from a checkpoint.
Result<bool> prefers_recorded(const Planning& planning, const ObjectEntry& current,
                              const std::optional<BucketObject>& uploaded) {
  if (uploaded && uploaded->key == current.record.object.key) return true;
  if (current.record.damaged) return false;
  if (!uploaded || uploaded->adopted) return true;
  if (current.record.object.adopted) return false;
  return planning.view.is_referenced(current.digest);
}

// Records the uploaded object, and moves the `current` one to the trash.
Result<void> draft_uploaded(const Planning& planning, const oci::Digest& digest, const ObjectSource& source,
                            const std::optional<ObjectEntry>& current, Draft& draft) {
  HANSA_RETURN_IF_ERROR(require_undeleted(planning, digest, source, draft));
  ObjectEntry entry{source.store, digest, {}, current ? current->mod : 0};
  entry.record.object = *source.uploaded;
  // Without checksums the object is still readable, like an adopted one.
  if (entry.record.object.checksums.size() > max_object_checksum_bytes) entry.record.object.checksums.clear();
  draft_object(entry, draft);
  if (current) HANSA_RETURN_IF_ERROR(draft_trash(planning, *current, draft));
  return {};
}

Result<std::optional<ObjectEntry>> object_with_key(const Planning& planning, const ObjectId& id) {
  HANSA_TRY(auto entry, object_in(planning.view, id.store, id.digest));
  if (entry && entry->record.object.key != id.key) entry.reset();
  return entry;
}

Plan finish_object_plan(Draft draft, const std::optional<TaskLeadership>& task = std::nullopt) {
  if (draft.writes() == 0) return Plan{};
  if (task) draft.same_create(task->key, task->create);
  Plan plan = std::move(draft).plan();
  plan.repeatable = true;
  return plan;
}

}  // namespace

Result<void> guard_object(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                          const ObjectSource& source, Draft& draft) {
  HANSA_TRY(auto current, object_in(planning.view, source.store, digest));
  if (current) {
    if (mutant(Mutant::object_reference_unguarded) && !current->record.damaged) return {};
    HANSA_TRY(const bool keep, prefers_recorded(planning, *current, source.uploaded));
    if (keep) return keep_object(planning, name, *std::move(current), draft);
  }
  if (!source.uploaded) return upload_again(digest, "is no longer in the bucket");
  return draft_uploaded(planning, digest, source, current, draft);
}

Result<Plan> plan_mark_damaged(const Planning& planning, const ObjectId& id) {
  HANSA_TRY(auto entry, object_with_key(planning, id));
  if (!entry || entry->record.damaged) return Plan{};
  entry->record.damaged = true;
  Draft draft(planning.operation);
  draft_object(*entry, draft);
  draft.put(keys::damaged_object(id.store, id.digest), Marker{});
  return finish_object_plan(std::move(draft));
}

Result<Plan> plan_replace_damaged(const Planning& planning, const ObjectId& id, const BucketObject& uploaded) {
  HANSA_TRY(const auto entry, object_with_key(planning, id));
  if (!entry || !entry->record.damaged) return Plan{};
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(draft_uploaded(planning, id.digest, {.store = id.store, .uploaded = uploaded}, entry, draft));
  return finish_object_plan(std::move(draft));
}

Result<Plan> plan_mark_verified(const Planning& planning, const ObjectId& id, std::string_view checksums) {
  HANSA_TRY(auto entry, object_with_key(planning, id));
  if (!entry) return Plan{};
  std::string& stored = entry->record.object.checksums;
  const bool learned = !checksums.empty() && checksums.size() <= max_object_checksum_bytes && checksums != stored;
  if (!learned && !entry->record.damaged) return Plan{};
  if (learned) stored = checksums;
  Draft draft(planning.operation);
  if (std::exchange(entry->record.damaged, false)) draft.remove(keys::damaged_object(id.store, id.digest));
  draft_object(*entry, draft);
  return finish_object_plan(std::move(draft));
}

Result<Plan> plan_trash_objects(const Planning& planning, const std::vector<ObjectId>& objects,
                                const std::optional<TaskLeadership>& task) {
  HANSA_TRY(const bool backing_up, backup_is_running(planning.view));
  if (backing_up) return Plan{};
  Draft draft(planning.operation);
  for (const ObjectId& id : objects | std::views::take(max_sweep_records)) {
    if (draft.writes() >= 2 * max_sweep_records) break;  // Damaged objects need a third write.
    HANSA_TRY(const auto entry, object_with_key(planning, id));
    HANSA_TRY(const bool referenced, planning.view.is_referenced(id.digest));
    if (!entry || referenced) continue;
    draft.erase(keys::object(id.store, id.digest), entry->mod);
    HANSA_RETURN_IF_ERROR(draft_trash(planning, *entry, draft));
  }
  return finish_object_plan(std::move(draft), task);
}

Result<Plan> plan_trash_deleted(const Planning& planning, const std::vector<TrashEntry>& entries,
                                const std::optional<TaskLeadership>& task) {
  HANSA_TRY(const auto horizon, object_horizon(planning.view));  // It never falls, so it needs no compare.
  Draft draft(planning.operation);
  for (const TrashEntry& entry : entries | std::views::take(max_sweep_records)) {
    const std::string key = keys::trash(entry.store, entry.record.object.key);
    HANSA_TRY(const Revision mod, planning.view.mod_of(key));
    if (mod != entry.mod) continue;
    // Only an adoption names adopted keys, and it is complete before any of them is deleted.
    if (entry.record.object.adopted || entry.record.object.tick < horizon.record.tick) {
      draft.erase(key, mod);
    } else if (!entry.record.deleted) {
      TrashRecord record = entry.record;
      record.deleted = true;
      draft.replace(key, mod, record);
    }
  }
  return finish_object_plan(std::move(draft), task);
}

Result<Plan> plan_raise_horizon(const Planning& planning, TickNumber tick, const std::optional<TaskLeadership>& task) {
  HANSA_TRY(auto horizon, object_horizon(planning.view));
  if (horizon.record.tick >= tick) return Plan{};
  horizon.record.tick = tick;
  Draft draft(planning.operation);
  draft.replace(keys::horizon, horizon.mod, horizon.record);
  return finish_object_plan(std::move(draft), task);
}

}  // namespace hansa::catalog
