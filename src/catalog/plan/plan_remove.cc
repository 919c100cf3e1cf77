#include <algorithm>

#include "base/mutant.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/query/covered_links.h"
#include "catalog/query/history.h"
#include "catalog/query/push_parts.h"

namespace hansa::catalog {

namespace {

// These limits leave space in the commit for the delete guard, `head`, an event, the history and the site's role.
constexpr std::size_t sweep_bytes = meta::max_commit_bytes - 64 * 1024;
constexpr std::size_t most_removals = meta::max_writes - 6;
constexpr std::size_t writes_per_tag = 2;  // The tag record and its expired/ record.

}  // namespace

Result<void> draft_tombstone(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                             Stored<ManifestRecord> manifest, bool swept, Draft& draft) {
  const std::string manifest_key = keys::manifest(name, digest);
  const std::string tombstone_key = keys::tombstone(name, digest);
  HANSA_TRY(const Revision tombstone_mod, planning.view.mod_of(tombstone_key));
  ManifestTombstone tombstone;
  HANSA_TRY(tombstone.was_possible_part, is_possible_part(planning.view, name, digest, manifest));
  tombstone.manifest = std::move(manifest.record);
  // A referrer is not ranked, and its return must count as later than the deletion of its subject.
  if (!tombstone.manifest.owning_subject()) tombstone.manifest.pushed_mod = tombstone.manifest.pushed_at(manifest.mod);
  tombstone.swept = swept;
  draft.erase(manifest_key, manifest.mod).replace(tombstone_key, tombstone_mod, tombstone);
  return {};
}

namespace {

// Deletes a tag permanently. Its expired/ record is deleted too, so that an earlier value cannot be restored (P8).
Result<void> draft_tag_removal(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag,
                               Revision mod, Draft& draft) {
  draft.erase(keys::tag(name, tag), mod);
  const std::string expired_key = keys::expired(name, tag);
  HANSA_TRY(const Revision expired_mod, planning.view.mod_of(expired_key));
  if (expired_mod != 0) draft.erase(expired_key, expired_mod);
  return {};
}

// Fails if an unloaded manifest might reference `digest` (H15). A manifest whose own body is lost can still be deleted,
// because its tombstone keeps protecting its references.
Result<void> require_parents_loaded(const Planning& planning, const oci::RepositoryName& name,
                                    const oci::Digest& digest, bool as_child) {
  HANSA_TRY(const auto parent, planning.view.unloaded_parent(name, digest, as_child));
  if (!parent) return {};
  return make_error(ErrorCode::unavailable, Subject::repository,
                    "manifest " + parent->text() + " in repository " + name.text() + " may need " + digest.text() +
                        ", and its references are not loaded yet; try again soon, or, if its content is lost, " +
                        "delete it or push it again");
}

}  // namespace

Result<Plan> plan_delete_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag,
                             const std::optional<oci::Digest>& if_match) {
  HANSA_TRY(const auto current, planning.view.tag(name, tag));
  if (!current) {
    return make_error(ErrorCode::not_found, Subject::tag, "repository " + name.text() + " has no tag " + tag.text());
  }
  if (if_match && current->manifest.digest != *if_match) {
    return make_error(ErrorCode::precondition, Subject::tag,
                      "tag " + tag.text() + " does not point to " + if_match->text());
  }
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(draft_tag_removal(planning, name, tag, current->mod, draft));
  return std::move(draft).plan(cause::deletion);
}

Result<Plan> plan_delete_manifest(const Planning& planning, const oci::RepositoryName& name,
                                  const oci::Digest& digest) {
  HANSA_TRY(auto manifest, planning.view.manifest_record(name, digest));
  if (!manifest) {
    return make_error(ErrorCode::not_found, Subject::manifest,
                      "manifest " + digest.text() + " is not in repository " + name.text());
  }
  HANSA_RETURN_IF_ERROR(require_parents_loaded(planning, name, digest, true));
  HANSA_TRY(const bool child, planning.view.is_child(name, digest));
  if (child) {
    return make_error(
        ErrorCode::referenced, Subject::manifest,
        "manifest " + digest.text() + " is part of an index in repository " + name.text() + "; delete the index first");
  }
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(add_delete_guards(planning, name, draft));
  HANSA_RETURN_IF_ERROR(draft_tombstone(planning, name, digest, *std::move(manifest), false, draft));
  HANSA_TRY(const auto tags, planning.view.tags_of(name, digest, max_tags_per_commit));
  for (const oci::Tag& tag : tags) {
    // The remaining tags become invisible now and are swept later.
    if (draft.writes() + writes_per_tag > most_removals) break;
    HANSA_TRY(const Revision mod, planning.view.mod_of(keys::tag(name, tag)));
    HANSA_RETURN_IF_ERROR(draft_tag_removal(planning, name, tag, mod, draft));
  }
  return std::move(draft).plan(cause::deletion);
}

Result<Plan> plan_delete_blob(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const auto blob, planning.view.blob(name, digest));
  // A blob without a link is absent once its manifest is collected, but a push could still bring it back (H14).
  HANSA_TRY(const bool usable, planning.view.satisfies_push(name, digest));
  if (!usable) {
    HANSA_RETURN_IF_ERROR(CoveredLinks(planning.view).require_known_absence(name, digest));
    return make_error(ErrorCode::not_found, Subject::blob,
                      "blob " + digest.text() + " is not in repository " + name.text());
  }
  HANSA_RETURN_IF_ERROR(require_parents_loaded(planning, name, digest, false));
  if (blob && (blob->referenced || blob->manifest)) {
    return make_error(ErrorCode::referenced, Subject::blob,
                      "blob " + digest.text() + " is needed by a manifest in repository " + name.text() +
                          "; delete the manifest first");
  }
  HANSA_TRY(const auto link, planning.view.link(name, digest));
  Draft draft(planning.operation);
  if (!mutant(Mutant::blob_delete_unguarded)) HANSA_RETURN_IF_ERROR(add_delete_guards(planning, name, draft));
  LinkRecord record;
  if (link) {
    record = link->record;
  } else {
    HANSA_TRY(record.size, planning.view.size_of(digest));
  }
  record.gone = true;
  record.on.clear();
  draft.replace(keys::link(name, digest), link ? link->mod : 0, record);
  return std::move(draft).plan(cause::deletion);
}

namespace {

// Removes an old tombstone, or marks it if the history keeps it.
Result<void> draft_tombstone_sweep(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                   Draft& draft) {
  const std::string key = keys::tombstone(name, digest);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  HANSA_TRY(const bool kept, History(planning.view).keeps_tombstone(name, digest));
  draft.same(key, mod);
  if ((!kept && !mutant(Mutant::old_tombstone_stays)) || mutant(Mutant::kept_content_collected)) {
    draft.remove(key);
    return {};
  }
  HANSA_TRY(auto tombstone, planning.view.tombstone(name, digest));
  tombstone->record.deleted_mod = tombstone->record.deleted_at(mod);
  tombstone->record.state = TombstoneState::kept;
  draft.put(key, tombstone->record);
  return {};
}

Result<void> draft_sweep(const Planning& planning, const oci::RepositoryName& name, const SweepItem& item,
                         Draft& draft) {
  std::string key;
  switch (item.kind) {
    case SweepKind::tag: {
      HANSA_TRY(const Revision mod, planning.view.mod_of(keys::tag(name, item.tag)));
      return draft_tag_removal(planning, name, item.tag, mod, draft);
    }
    case SweepKind::expired: key = keys::expired(name, item.tag); break;
    case SweepKind::link: key = keys::link(name, item.digest); break;
    case SweepKind::tombstone: return draft_tombstone_sweep(planning, name, item.digest, draft);
    case SweepKind::manifest: {
      HANSA_TRY(auto manifest, planning.view.manifest_record(name, item.digest));
      if (!manifest) return {};
      return draft_tombstone(planning, name, item.digest, *std::move(manifest), true, draft);
    }
  }
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  draft.erase(key, mod);
  return {};
}

// Without its tombstone, a lost part of a running push looks like the child that a sparse index never had. The record
// of the push therefore says that the sweep has removed such a tombstone early.
Result<void> draft_lost_parts(const Planning& planning, const oci::RepositoryName& name,
                              const std::vector<const SweepItem*>& swept, const SweepRules& rules, Draft& draft) {
  HANSA_TRY(auto push, find_stored<RunningPushRecord>(planning.view, keys::running_push(name)));
  if (!push) return {};
  const std::int64_t needed_ms = max_push_graces * rules.age.measured_ms;
  for (const SweepItem* item : swept) {
    if (item->kind != SweepKind::tombstone) continue;
    const auto gone = planning.view.tombstone(name, item->digest).value_or(std::nullopt);
    if (!gone || !gone->record.was_possible_part) continue;
    if (gone->record.manifest.is_build_cache || gone->record.manifest.owning_subject()) continue;
    HANSA_TRY(const std::int64_t age_ms, planning.view.measured_age(gone->record.deleted_at(gone->mod)));
    HANSA_TRY(const bool kept, History(planning.view).keeps_tombstone(name, item->digest));
    if (kept || age_ms >= needed_ms) continue;
    push->record.lost_part = planning.view.revision();
    push->record.lost_part_needed_ms = needed_ms;
    draft.replace(keys::running_push(name), push->mod, push->record);
    break;
  }
  return {};
}

}  // namespace

Result<Plan> plan_sweep(const Planning& planning, const oci::RepositoryName& name, const std::vector<SweepItem>& items,
                        const SweepRules& rules, const std::optional<TaskLeadership>& task) {
  Draft draft(planning.operation);
  if (task) draft.same_create(task->key, task->create);
  HANSA_RETURN_IF_ERROR(add_delete_guards(planning, name, draft));
  const std::size_t guard_writes = draft.writes();
  std::vector<const SweepItem*> taken;
  for (const SweepItem& item : items) {
    if (taken.size() == max_sweep_records) break;
    // A digest may be listed both as a manifest and as a tombstone, and both items write the tombstone key.
    const bool duplicate = std::ranges::any_of(taken, [&item](const SweepItem* other) {
      const auto by_tag = [](SweepKind kind) { return kind == SweepKind::tag || kind == SweepKind::expired; };
      if (by_tag(other->kind) || by_tag(item.kind)) return *other == item;
      const bool tombstones = other->kind != SweepKind::link && item.kind != SweepKind::link;
      return other->digest == item.digest && (tombstones || other->kind == item.kind);
    });
    if (duplicate) continue;
    HANSA_TRY(const bool eligible, planning.view.sweepable(name, item, rules));
    if (!eligible) continue;
    // JSON escaping can multiply a record's size. Check the real size, because an oversized commit would fail on every
    // retry.
    std::optional<Draft> without;
    if (draft.bytes() > sweep_bytes / 2) without = draft;
    HANSA_RETURN_IF_ERROR(draft_sweep(planning, name, item, draft));
    if (without && draft.bytes() > sweep_bytes) {
      draft = *std::move(without);
      break;
    }
    taken.push_back(&item);
  }
  if (draft.writes() == guard_writes) return Plan{};
  HANSA_RETURN_IF_ERROR(draft_lost_parts(planning, name, taken, rules, draft));
  return std::move(draft).plan(cause::retention);
}

}  // namespace hansa::catalog
