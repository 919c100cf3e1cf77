#include "catalog/plan/plan_retention.h"

#include "catalog/plan/plan_parts.h"
#include "catalog/records/push_order.h"

namespace hansa::catalog {
namespace {

Error missing(const oci::RepositoryName& name, const std::string& what, const oci::Digest& digest) {
  return make_error(ErrorCode::missing_reference, Subject::manifest,
                    what + " refers to " + digest.text() + ", which is not in repository " + name.text());
}

Result<void> draft_expiry(const Planning& planning, const oci::RepositoryName& name, const ExpiringTag& expiring,
                          Draft& draft) {
  HANSA_TRY(auto stored, planning.view.tag_record(name, expiring.tag));
  if (!stored || stored->mod != expiring.mod) return {};
  if (expiring.subject) {
    const std::string subject = keys::manifest(name, *expiring.subject);
    HANSA_TRY(const Revision subject_mod, planning.view.mod_of(subject));
    if (subject_mod != 0) return {};  // The subject has been pushed since.
    draft.same(subject, 0);
  }
  TagRecord record = std::move(stored->record);
  record.pushed_mod = record.pushed_at(stored->mod);
  const std::string key = keys::tag(name, expiring.tag);
  const std::string expired_key = keys::expired(name, expiring.tag);
  HANSA_TRY(const Revision expired_mod, planning.view.mod_of(expired_key));
  draft.erase(key, stored->mod).replace(expired_key, expired_mod, record);
  return {};
}

// Returns true if the manifest was recreated after the tag expired and its tombstone shows that a client had deleted
// it. If there is no tombstone, the records were copied during cluster bootstrap or the delete is long past, and the
// restore is allowed.
Result<bool> deleted_since(const Planning& planning, const oci::RepositoryName& name, const ManifestState& manifest,
                           Revision expired) {
  if (manifest.create <= expired) return false;
  HANSA_TRY(const auto tombstone, planning.view.tombstone(name, manifest.digest));
  return tombstone && !tombstone->record.swept && tombstone->record.deleted_at(tombstone->mod) > expired;
}

}  // namespace

Result<Plan> plan_expire(const Planning& planning, const oci::RepositoryName& name,
                         const std::vector<ExpiringTag>& tags, const std::optional<TaskLeadership>& task) {
  Draft draft(planning.operation);
  if (task) draft.same_create(task->key, task->create);
  // Each tag takes two writes.
  for (std::size_t i = 0; i < tags.size() && i < max_sweep_records / 2; ++i) {
    HANSA_RETURN_IF_ERROR(draft_expiry(planning, name, tags[i], draft));
  }
  if (draft.writes() == 0) return Plan{};
  return std::move(draft).plan(cause::retention);
}

Result<Plan> plan_restore_manifest(const Planning& planning, const oci::RepositoryName& name,
                                   const oci::Digest& digest) {
  const std::string key = keys::manifest(name, digest);
  HANSA_TRY(const Revision manifest_mod, planning.view.mod_of(key));
  if (manifest_mod != 0) return Plan{};
  HANSA_TRY(auto tombstone, planning.view.tombstone(name, digest));
  if (!tombstone || !tombstone->record.swept || tombstone->record.state != TombstoneState::recent) {
    return make_error(ErrorCode::not_found, Subject::manifest,
                      "manifest " + digest.text() + " was not garbage collected from repository " + name.text() +
                          " recently enough to be restored");
  }
  HANSA_RETURN_IF_ERROR(require_loaded(planning, name));
  HANSA_TRY(const auto lacking, planning.view.first_missing_reference(name, digest));
  if (lacking) return missing(name, "manifest " + digest.text(), *lacking);
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(add_push_guards(planning, name, draft));
  ManifestRecord record = std::move(tombstone->record.manifest);
  // Keep the tombstone. It protects the blobs until this commit applies, and is swept by age later.
  draft.same(keys::tombstone(name, digest), tombstone->mod);
  draft.replace(key, 0, record);
  return std::move(draft).plan();
}

Result<Plan> plan_restore_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag) {
  HANSA_TRY(const auto visible, planning.view.tag(name, tag));
  if (visible) return Plan{};
  HANSA_TRY(auto expired, planning.view.expired_tag(name, tag));
  if (!expired) return Plan{};
  TagRecord record = std::move(expired->record);
  const std::string manifest = keys::manifest(name, record.digest);
  HANSA_TRY(const auto target, planning.view.manifest(name, record.digest));
  if (!target) return missing(name, "tag " + tag.text(), record.digest);
  HANSA_TRY(const bool deleted, deleted_since(planning, name, *target, expired->mod));
  if (deleted) {
    return make_error(ErrorCode::missing_reference, Subject::manifest,
                      "its manifest " + record.digest.text() + " was removed and pushed again since; push the tag too");
  }
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(add_push_guards(planning, name, draft));
  const std::string key = keys::tag(name, tag);
  const std::string expired_key = keys::expired(name, tag);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (mod != 0) return Plan{};  // The tag was pushed again, and a client then deleted its manifest.
  draft.same(manifest, target->mod).replace(key, 0, record).erase(expired_key, expired->mod);
  return std::move(draft).plan(cause::undo);
}

Result<Plan> plan_confirm_push_times(const Planning& planning, const oci::RepositoryName& name,
                                     std::span<const ExpiringTag> tags) {
  Draft draft(planning.operation);
  for (const ExpiringTag& one : tags.first(std::min(tags.size(), max_sweep_records))) {
    HANSA_TRY(const auto visible, planning.view.tag(name, one.tag));
    HANSA_TRY(auto stored, planning.view.tag_record(name, one.tag));
    if (!visible || !stored || stored->mod != one.mod) continue;
    TagRecord& record = stored->record;
    record.pushed_mod = record.pushed_at(stored->mod);
    set_push_time(record, {push_time_of(record).wall_ms, PushTime::Basis::confirmed});
    draft.replace(keys::tag(name, one.tag), stored->mod, record);
  }
  if (draft.writes() == 0) return Plan{};
  HANSA_RETURN_IF_ERROR(add_push_guards(planning, name, draft));  // A write must not bring back a hidden tag (H13).
  return std::move(draft).plan();
}

}  // namespace hansa::catalog
