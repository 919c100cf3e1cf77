#include <algorithm>
#include <set>

#include <fmt/core.h>

#include "base/mutant.h"
#include "base/oci/attachment.h"
#include "catalog/plan/plan_kind.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/query/covered_links.h"
#include "catalog/query/former_order.h"
#include "catalog/query/history.h"
#include "catalog/query/purges.h"
#include "catalog/query/reachability.h"
#include "catalog/records/adoption_records.h"
#include "catalog/records/mirror_records.h"

namespace hansa::catalog {

namespace {

// A blob that a client has pushed stays a pushed blob when the mirror stores it again.
Result<std::string> link_upstream(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                  const std::string& upstream) {
  if (upstream.empty()) return upstream;
  HANSA_TRY(const auto link, planning.view.link(name, digest));
  return link && !link->record.gone ? link->record.upstream : upstream;
}

// The link of a mirror depends on the one that it replaces, so it cannot share a commit with that one.
Plan link_plan(Draft draft, const std::string& upstream) {
  Plan plan = std::move(draft).plan();
  plan.queues = upstream.empty();
  return plan;
}

}  // namespace

Result<Plan> plan_link(const Planning& planning, const LinkUpload& upload) {
  Draft draft(planning.operation);
  LinkRecord record;
  record.size = upload.size;
  HANSA_TRY(record.upstream, link_upstream(planning, upload.repository, upload.digest, upload.upstream));
  if (upload.object) {
    HANSA_RETURN_IF_ERROR(compare_tick(planning, draft));
    HANSA_RETURN_IF_ERROR(guard_object(planning, upload.repository, upload.digest, *upload.object, draft));
  } else {
    HANSA_TRY(record.on, count_receipts(planning, upload.receipts, draft));
  }
  const std::string key = keys::link(upload.repository, upload.digest);
  // Write the link even if the view already has it. Only a commit proves that it was not deleted in the meantime (H9).
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (mutant(Mutant::link_commit_skipped)) {
    HANSA_TRY(const auto existing, planning.view.link(upload.repository, upload.digest));
    if (existing && !existing->record.gone) return Plan{};
  }
  draft.replace(key, mod, record);
  HANSA_RETURN_IF_ERROR(create_repository_if_absent(planning, upload.repository, draft));
  return link_plan(std::move(draft), upload.upstream);
}

namespace {

Plan repeatable(Plan plan) {
  plan.repeatable = true;
  return plan;
}

Error no_blob(const oci::RepositoryName& name, const oci::Digest& digest) {
  return make_error(ErrorCode::not_found, Subject::blob,
                    "blob " + digest.text() + " is not in repository " + name.text());
}
Error no_manifest(const oci::RepositoryName& name, const oci::Digest& digest) {
  return make_error(ErrorCode::not_found, Subject::manifest,
                    "manifest " + digest.text() + " is not in repository " + name.text());
}

// Resets the age of the manifest, which  is not a new push for retention.
Result<Plan> plan_rewrite_manifest(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                   Stored<ManifestRecord> manifest) {
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(compare_tick(planning, draft));
  HANSA_TRY(const bool retained, planning.view.is_manifest_retained(name, digest));
  if (manifest.record.alone && !retained) {
    HANSA_TRY(const bool deleted, planning.view.subject_deleted_since(name, manifest));
    manifest.record.alone = !deleted;  // The subject's tombstone will be gone by the time this manifest is old again.
  }
  manifest.record.pushed_mod = manifest.record.pushed_at(manifest.mod);
  draft.replace(keys::manifest(name, digest), manifest.mod, manifest.record);
  return repeatable(std::move(draft).plan());
}

// Returns true if a pusher who asks for the manifest may be about to list it. Clients ask for a top-level index in
// order to pull or sign it, and a referrer stays with its subject anyway.
Result<bool> may_become_child(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                              const ManifestRecord& record) {
  if (record.is_build_cache || record.owning_subject()) return false;
  if (record.kind != oci::ManifestKind::index) return true;
  return view.is_child(name, digest);
}

}  // namespace

Result<Plan> plan_mount(const Planning& planning, const Mount& mount) {
  HANSA_TRY(const auto source, planning.view.blob(mount.from, mount.digest));
  if (!source) return no_blob(mount.from, mount.digest);
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(compare_tick(planning, draft));
  const std::string key = keys::link(mount.repository, mount.digest);
  // The record that makes the blob present in the source must be unchanged at commit time. If that is a tombstone, the
  // link must stay absent too, because a DELETE of the blob creates it.
  if (source->linked || !source->referenced) {
    const std::string source_key = keys::link(mount.from, mount.digest);
    HANSA_TRY(const Revision mod, planning.view.mod_of(source_key));
    if (source_key != key) draft.same(source_key, mod);
  }
  if (!source->linked) {
    HANSA_TRY(const auto parent, source->referenced
                                     ? planning.view.parent_of(mount.from, mount.digest)
                                     : CoveredLinks(planning.view).deleted_cover_of(mount.from, mount.digest));
    if (!parent) return no_blob(mount.from, mount.digest);
    const std::string parent_key =
        source->referenced ? keys::manifest(mount.from, *parent) : keys::tombstone(mount.from, *parent);
    HANSA_TRY(const Revision mod, planning.view.mod_of(parent_key));
    draft.same(parent_key, mod);
  }
  LinkRecord record;
  record.size = source->size;
  HANSA_TRY(record.upstream, link_upstream(planning, mount.repository, mount.digest, mount.upstream));
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  draft.replace(key, mod, record);
  HANSA_RETURN_IF_ERROR(create_repository_if_absent(planning, mount.repository, draft));
  return link_plan(std::move(draft), mount.upstream);
}

Result<bool> may_need_renewal(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                              const BlobState& blob, std::uint64_t missed_ticks) {
  if (missed_ticks >= renew_age || (!blob.linked && blob.manifest)) return true;
  if (blob.referenced) {
    HANSA_TRY(const bool kept, Reachability(view).tag_keeps_blob(name, digest));
    if (kept) return false;
  }
  if (!blob.linked) return true;
  HANSA_TRY(const Revision mod, view.mod_of(keys::link(name, digest)));
  HANSA_TRY(const std::uint64_t age, view.age(mod));
  return age + missed_ticks >= renew_age;
}

Result<Plan> plan_renew_blob(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const auto blob, planning.view.blob(name, digest));
  if (!blob) return no_blob(name, digest);
  if (!blob->linked && blob->manifest) return plan_renew_manifest(planning, name, digest);
  HANSA_TRY(const bool needed, may_need_renewal(planning.view, name, digest, *blob, 0));
  if (!needed || mutant(Mutant::head_without_renewal)) return Plan{};
  if (!blob->linked) {  // The link was covered, or was collected with a manifest that has since returned.
    HANSA_TRY(Plan linking, plan_mount(planning, {.repository = name, .from = name, .digest = digest}));
    return repeatable(std::move(linking));
  }
  HANSA_TRY(auto link, planning.view.link(name, digest));
  if (!link) return no_blob(name, digest);
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(compare_tick(planning, draft));
  draft.replace(keys::link(name, digest), link->mod, link->record);
  return repeatable(std::move(draft).plan());
}

Result<Plan> plan_renew_manifest(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(auto manifest, planning.view.manifest_record(name, digest));
  if (!manifest) return no_manifest(name, digest);
  // A parent or subject without a tag does not protect it, because the manifest is collected together with it.
  HANSA_TRY(const bool kept, Reachability(planning.view).tag_keeps_manifest(name, digest));
  if (kept) return Plan{};
  // Use the record's mod, not the time at which it became unreferenced. Views can disagree about that time, and garbage
  // collection may run on another node (H6).
  HANSA_TRY(const std::uint64_t age, planning.view.age(manifest->mod));
  if (age < renew_age) return Plan{};
  return plan_rewrite_manifest(planning, name, digest, *std::move(manifest));
}

Result<Plan> plan_confirm_manifest(const Planning& planning, const oci::RepositoryName& name,
                                   const oci::Digest& digest) {
  HANSA_TRY(auto manifest, planning.view.manifest_record(name, digest));
  if (!manifest) return no_manifest(name, digest);
  HANSA_TRY(const bool may_be_child, may_become_child(planning.view, name, digest, manifest->record));
  HANSA_TRY(const std::uint64_t age, planning.view.age(manifest->mod));
  if (!may_be_child || (manifest->record.confirmed && age < ticks_per_grace))
    return plan_renew_manifest(planning, name, digest);
  manifest->record.confirmed = true;
  return plan_rewrite_manifest(planning, name, digest, *std::move(manifest));
}

namespace {

// The children of an index need not exist (ADR 15).
Result<void> check_references(const Planning& planning, const ManifestPut& put) {
  for (const ReferenceItem& item : references_of(*put.manifest)) {
    if (!is_required(item.kind)) continue;
    const oci::Digest& digest = item.descriptor.digest;
    HANSA_TRY(const bool present, planning.view.satisfies_push(put.repository, digest));
    if (present) continue;
    HANSA_RETURN_IF_ERROR(CoveredLinks(planning.view).require_known_absence(put.repository, digest));
    return make_error(ErrorCode::missing_reference, Subject::manifest,
                      "the manifest refers to " + digest.text() + ", which is not in repository " +
                          put.repository.text() + "; push that first")
        .with_details({{"digest", digest.text()}});
  }
  return {};
}

// A purge and a sweep of the tombstone write the delete guard, which the push compares.
Result<void> require_kept(const Planning& planning, const ManifestPut& put) {
  HANSA_TRY(const bool kept, History(planning.view).keeps_tombstone(put.repository, put.digest));
  if (kept) return {};
  return make_error(ErrorCode::not_found, Subject::manifest,
                    "the history no longer keeps the content of " + put.digest.text());
}

// Returns the size of content that the repository has, or nullopt. Other repositories are not consulted for content
// that it lacks, because the error would reveal what they contain.
//
// A layer that was pushed as a manifest has no record of its own once that manifest is deleted. Its size is then the
// one in the earlier references, each of which has passed check_sizes().
Result<std::optional<std::uint64_t>> known_size(const Planning& planning, const oci::RepositoryName& name,
                                                const oci::Digest& digest) {
  HANSA_TRY(const auto blob, planning.view.blob(name, digest));
  if (blob) return std::optional(blob->size);
  HANSA_TRY(const bool kept_by_tombstone, planning.view.satisfies_push(name, digest));
  if (!kept_by_tombstone) return std::optional<std::uint64_t>();
  HANSA_TRY(const std::uint64_t size, planning.view.size_of(digest));
  return std::optional(size);
}

Result<void> check_sizes(const Planning& planning, const ManifestPut& put) {
  for (const auto* descriptors : {&put.manifest->blobs, &put.manifest->foreign, &put.manifest->children}) {
    for (const oci::Descriptor& descriptor : *descriptors) {
      HANSA_TRY(const auto size, known_size(planning, put.repository, descriptor.digest));
      if (!size || *size == descriptor.size) continue;
      return make_error(
          ErrorCode::invalid, Subject::manifest,
          fmt::format("the manifest declares {} bytes for {}, which has {}; correct the size in the descriptor",
                      descriptor.size, descriptor.digest.text(), *size));
    }
  }
  return {};
}

// A non-distributable layer or the child of an index keeps only a linked blob. If another manifest has that blob as a
// layer, its link is covered and may be removed at any time, so the push writes it.
Result<void> draft_needed_links(const Planning& planning, const ManifestPut& put, std::size_t max_links, Draft& draft) {
  std::set<oci::Digest> digests;
  for (const oci::Descriptor& one : put.manifest->foreign) digests.insert(one.digest);
  for (const oci::Descriptor& one : put.manifest->children) digests.insert(one.digest);
  for (const oci::Digest& digest : digests) {
    HANSA_TRY(const auto as_manifest, planning.view.manifest(put.repository, digest));
    if (as_manifest) continue;
    HANSA_TRY(const bool is_layer, CoveredLinks(planning.view).is_layer(put.repository, digest));
    if (!is_layer) continue;
    HANSA_TRY(const auto size, known_size(planning, put.repository, digest));
    if (!size) continue;
    const std::string key = keys::link(put.repository, digest);
    HANSA_TRY(auto link, find_or_default<LinkRecord>(planning.view, key));
    HANSA_TRY(const std::uint64_t age, planning.view.age(link.mod));
    // A young link outlasts this commit, which compares the tick.
    if (link.mod != 0 && (link.record.gone || age < sweep_age)) continue;
    if (max_links-- == 0) {
      return make_error(ErrorCode::too_many, Subject::manifest,
                        "too many non-distributable layers of the manifest are ordinary layers of other images; push "
                        "it with fewer tags, or first upload them again, beginning with " +
                            digest.text());
    }
    link.record.size = *size;
    draft.replace(key, link.mod, link.record);
  }
  return {};
}

// Marks the attestations that the index lists together with their subjects, which an index of the referrers tag schema
// never does. If they do not all fit in `draft`, returns a Plan::preparation that marks some of them.
Result<std::optional<meta::Commit>> draft_listed_attestations(const Planning& planning, const ManifestPut& put,
                                                              Draft& draft) {
  std::set<oci::Digest> children;
  for (const oci::Descriptor& child : put.manifest->children) children.insert(child.digest);
  Draft marks(planning.operation);
  std::vector<std::string> absent;
  for (const oci::Digest& child : children) {
    auto found = planning.view.manifest_record(put.repository, child);
    if (!found) continue;  // A record that cannot be read does not prevent the push.
    if (!*found) {
      absent.push_back(keys::manifest(put.repository, child));
      continue;
    }
    ManifestRecord& record = (*found)->record;
    if (!record.owning_subject() || !children.contains(*record.subject)) continue;
    record.listed = true;
    if (record.owning_subject()) continue;
    record.pushed_mod = record.pushed_at((*found)->mod);
    marks.replace(keys::manifest(put.repository, child), (*found)->mod, record);
    if (marks.writes() == max_marked_attestations || draft.bytes() + marks.bytes() > max_marking_bytes)
      return std::move(marks).plan().commit;
  }
  if (marks.writes() > 0 && draft.writes() + marks.writes() > max_tags_per_commit)
    return std::move(marks).plan().commit;
  draft.add(std::move(marks));

  // A stale view may be missing an attestation that another node has just accepted (H9). The push guard covers any
  // number of those, but makes the index conflict with every other push.
  if (draft.writes() + absent.size() <= max_tags_per_commit) {
    for (std::string& key : absent) draft.same(std::move(key), 0);
  } else if (!absent.empty()) {
    HANSA_TRY(const Revision mod, planning.view.mod_of(keys::push_guard(put.repository)));
    draft.same(keys::push_guard(put.repository), mod);
  }
  return std::optional<meta::Commit>();
}

Error not_as_expected(const std::string& what) {
  return make_error(ErrorCode::precondition, Subject::manifest, what + "; fetch the current state and retry");
}

// A manifest keeps the media type of its first push. The type decides whether it has a subject, so another one would
// change what its tags, signatures and rules refer to.
ManifestRecord record_for_push(const Planning& planning, const ManifestPut& put) {
  ManifestRecord record = make_manifest_record(*put.manifest);
  // A push replaces a record that cannot be read.
  const auto stored = planning.view.manifest_record(put.repository, put.digest).value_or(std::nullopt);
  const auto deleted = planning.view.tombstone(put.repository, put.digest).value_or(std::nullopt);
  if (stored && stored->record.media_type != record.media_type) {
    record = stored->record;
    record.pushed_mod = 0;
    record.extra.clear();
  }
  const ManifestRecord* const earlier = stored ? &stored->record : deleted ? &deleted->record.manifest : nullptr;
  record.listed = earlier != nullptr && earlier->listed;
  record.confirmed = stored && stored->record.confirmed;
  record.first_credential = earlier != nullptr ? earlier->first_credential : put.credential;
  if (!record.first_credential.empty()) {
    record.first_pushed_ms = earlier != nullptr ? earlier->first_pushed_ms : wall_ms(planning);
  }
  if (earlier != nullptr) {
    record.created_ms = earlier->first_push_ms();
    record.created_by = earlier->first_pusher();
  }
  return record;
}

// The same holds while the history keeps it, since the next deletion would replace the tombstone.
Result<void> check_kept_media_type(const Planning& planning, const ManifestPut& put) {
  const auto deleted = planning.view.tombstone(put.repository, put.digest).value_or(std::nullopt);
  if (!deleted || deleted->record.manifest.media_type == put.manifest->media_type) return {};
  HANSA_TRY(const bool kept, History(planning.view).keeps_tombstone(put.repository, put.digest));
  if (!kept) return {};
  return make_error(
      ErrorCode::invalid, Subject::manifest,
      fmt::format("the history keeps {} as {}; push it with that media type, or ask an administrator to purge it",
                  put.digest.text(), deleted->record.manifest.media_type));
}

// A restore  is not a new push for retention, which would otherwise prefer the restored images to the newest ones.
Result<void> keep_former_push(Snapshot& view, const ManifestPut& put, ManifestRecord& record) {
  HANSA_TRY(const PushOrder order, former_order(view, put.repository, put.digest));
  set_push_order(record, order);
  HANSA_TRY(const auto present, view.manifest_record(put.repository, put.digest));
  HANSA_TRY(const auto deleted, view.tombstone(put.repository, put.digest));
  if (!present && !deleted) return {};
  const ManifestRecord& former = present ? present->record : deleted->record.manifest;
  record.pushed_ms = former.pushed_ms;
  if (const PushTime time = push_time_of(former); !time.is_local()) set_push_time(record, time);
  return {};
}

template <class Record>
void set_stated_time(Record& record, PushTime stated, const std::optional<Stored<Record>>& stored) {
  const auto stored_time = stored ? std::optional(push_time_of(stored->record)) : std::nullopt;
  set_push_time(record, oci::time_on_arrival(stated, record.pushed_ms, stored_time));
}

// Returns true if a polling rule or an import delivers the manifest to a hosted repository.
bool is_fetched_for_hosting(const ManifestPut& put) {
  if (put.source.kind != RepositoryKind::hosted || put.is_standby_copy || put.from_history) return false;
  return !put.source.upstream.empty() || !put.imported_from.empty() || put.user == adoption_user;
}

// Checks the permissions and preconditions for one tag, then compares and writes its record.
Result<void> draft_tag(const Planning& planning, const ManifestPut& put, const std::string& media_type,
                       const oci::Tag& tag, Draft& draft) {
  HANSA_TRY(const auto current, planning.view.tag(put.repository, tag));
  const oci::Digest* digest = current ? &current->manifest.digest : nullptr;
  if (put.if_none_match && digest != nullptr) return not_as_expected("tag " + tag.text() + " exists already");
  if (put.if_match && (digest == nullptr || *digest != *put.if_match)) {
    return not_as_expected("tag " + tag.text() + " does not point to " + put.if_match->text());
  }
  if (put.may_put_tag) HANSA_RETURN_IF_ERROR(put.may_put_tag(tag, digest));
  const std::string key = keys::tag(put.repository, tag);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));  // An invisible tag also has a record.
  TagRecord record;
  record.digest = put.digest;
  record.media_type = media_type;
  record.pushed_ms = wall_ms(planning);
  record.pushed_by = put.user;
  record.imported_from = put.imported_from;
  // The tag of an attachment is not ranked. It needs a new grace period, in which its subject can follow.
  if (put.from_history && !oci::subject_of(tag.text(), put.digest) && !mutant(Mutant::restored_tag_is_newest)) {
    HANSA_TRY(const PushOrder order, former_order(planning.view, put.repository, put.digest, tag));
    set_push_order(record, order);
    HANSA_TRY(const PushTime time, former_push_time(planning.view, put.repository, put.digest, tag));
    set_push_time(record, time);
  }
  if (put.pushed) {
    const bool is_repeated = digest != nullptr && *digest == put.digest;
    set_stated_time(record, *put.pushed,
                    is_repeated ? planning.view.tag_record(put.repository, tag).value_or(std::nullopt) : std::nullopt);
  }
  if (put.from_history) set_history_restore_revision(record, planning.view.revision() + 1);
  const bool unchecked = (mutant(Mutant::tag_not_compared) && mod != 0) || mutant(Mutant::nemesis_control);
  if (!unchecked) draft.same(key, mod);
  draft.put(key, record);
  return {};
}

}  // namespace

// Main path: the records of a push.
Result<Plan> plan_put_manifest(const Planning& planning, const ManifestPut& put) {
  // 1. Check the repository's kind, the permissions, the preconditions, and that the layers are there.
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(claim_kind(planning, put.repository, put.source, draft));
  if (is_fetched_for_hosting(put)) {
    HANSA_RETURN_IF_ERROR(require_unpurged(planning.view, put.repository, put.digest, put.manifest.get()));
  }
  std::vector<oci::Tag> tags = put.tags;
  std::ranges::sort(tags);
  const auto repeated = std::ranges::unique(tags);
  tags.erase(repeated.begin(), repeated.end());
  if (tags.size() > max_tags_per_commit) {
    return make_error(ErrorCode::too_many, Subject::tag,
                      fmt::format("one push may set at most {} tags", max_tags_per_commit));
  }
  const std::string key = keys::manifest(put.repository, put.digest);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (put.may_put_manifest) HANSA_RETURN_IF_ERROR(put.may_put_manifest(mod != 0));
  if (tags.empty() && put.if_none_match && mod != 0) return not_as_expected("the manifest exists already");
  if (tags.empty() && put.if_match && (mod == 0 || *put.if_match != put.digest)) {
    return not_as_expected("the manifest is not " + put.if_match->text());
  }
  HANSA_RETURN_IF_ERROR(put.from_history && mod == 0 ? require_kept(planning, put) : check_references(planning, put));
  if (mod == 0 && !put.is_standby_copy) HANSA_RETURN_IF_ERROR(check_kept_media_type(planning, put));
  // A manifest that was imported with wrong sizes can still get more tags.
  if (put.check_sizes && mod == 0) HANSA_RETURN_IF_ERROR(check_sizes(planning, put));

  // 2. Compare the records that prove the body durable: the tick, and the object or the layout and the nodes (H1).
  if (put.object) {
    HANSA_RETURN_IF_ERROR(compare_tick(planning, draft));
    HANSA_RETURN_IF_ERROR(guard_object(planning, put.repository, put.digest, *put.object, draft));
  } else {
    HANSA_RETURN_IF_ERROR(count_receipts(planning, put.receipts, draft));
  }

  // 3. Compare the delete guard and write the push guard. Every delete does the reverse, so the layers' links need no
  //    compares of their own (H5).
  HANSA_RETURN_IF_ERROR(add_push_guards(planning, put.repository, draft));
  if (mod == 0) HANSA_RETURN_IF_ERROR(draft_needed_links(planning, put, max_tags_per_commit - tags.size(), draft));

  // 4. Compare and write the manifest.
  ManifestRecord record = record_for_push(planning, put);
  if (record.owning_subject() && !oci::belongs_to_subject(record.artifact_type, /*has_index=*/true)) {
    // The index may have arrived first, as it does in a mirror.
    HANSA_TRY(record.listed, Reachability(planning.view).share_index(put.repository, put.digest, *record.subject));
  }
  if (record.subject) {
    HANSA_TRY(const auto subject, planning.view.manifest(put.repository, *record.subject));
    HANSA_TRY(const auto before, planning.view.manifest_record(put.repository, put.digest));
    const bool independent = put.source.upstream.empty() && !subject && tags.empty();
    record.alone = (before && before->record.alone) || independent;
    if (!subject) {  // A stale view may be missing the subject (H9).
      const std::string subject_key = keys::manifest(put.repository, *record.subject);
      HANSA_TRY(const Revision subject_mod, planning.view.mod_of(subject_key));
      draft.same(subject_key, subject_mod);
    }
  }
  record.pushed_ms = wall_ms(planning);
  record.pushed_by = put.user;
  record.upstream = put.source.upstream;
  if (mod != 0 && tags.empty() && !put.from_history && !record.confirmed) {  // Some clients send no HEAD.
    HANSA_TRY(record.confirmed, may_become_child(planning.view, put.repository, put.digest, record));
  }
  if (put.pushed) {
    set_stated_time(record, *put.pushed,
                    planning.view.manifest_record(put.repository, put.digest).value_or(std::nullopt));
  }
  if (put.from_history && !record.owning_subject()) HANSA_RETURN_IF_ERROR(keep_former_push(planning.view, put, record));
  draft.replace(key, mod, record);

  // 5. Compare and write each tag, and mark the attestations that an index lists.
  for (const oci::Tag& tag : tags) HANSA_RETURN_IF_ERROR(draft_tag(planning, put, record.media_type, tag, draft));
  HANSA_TRY(auto preparation, draft_listed_attestations(planning, put, draft));

  Plan plan = std::move(draft).plan(put.from_history ? cause::restore : cause::push);
  plan.author.user = put.user;
  plan.preparation = std::move(preparation);
  if (record.details_in_body) plan.supply = Plan::Supply{put.repository, put.digest, put.manifest};
  return plan;
}

Result<Plan> plan_load_references(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                  std::shared_ptr<const oci::Manifest> manifest) {
  HANSA_TRY(const bool loaded, planning.view.is_loaded(name, digest));
  if (loaded) return Plan{};
  Draft draft(planning.operation);
  HANSA_TRY(auto record, planning.view.manifest_record(name, digest));
  if (record) {
    record->record.pushed_mod = record->record.pushed_at(record->mod);
    draft.replace(keys::manifest(name, digest), record->mod, record->record);
  } else {
    HANSA_TRY(auto tombstone, planning.view.tombstone(name, digest));
    if (!tombstone) return Plan{};
    tombstone->record.deleted_mod = tombstone->record.deleted_at(tombstone->mod);
    draft.replace(keys::tombstone(name, digest), tombstone->mod, tombstone->record);
  }
  Plan plan = std::move(draft).plan();
  plan.supply = Plan::Supply{name, digest, std::move(manifest)};
  return plan;
}

}  // namespace hansa::catalog
