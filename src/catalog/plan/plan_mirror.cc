#include "catalog/plan/plan_mirror.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "base/oci/attachment.h"
#include "catalog/plan/plan_kind.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/query/image_parts.h"
#include "catalog/query/purges.h"
#include "catalog/query/reachability.h"
#include "catalog/records/push_order.h"

namespace hansa::catalog {
namespace {

struct PendingEntry {
  oci::Tag tag;
  PendingTag record;
  Revision mod = 0;
};

// Returns the pending tags that point to `digest`. Every commit that adds one rewrites the incomplete manifest, so a
// compare of that record keeps the result valid.
Result<std::vector<PendingEntry>> pending_tags_for(Snapshot& view, const oci::RepositoryName& name,
                                                   const oci::Digest& digest) {
  const std::string prefix = keys::pending_tags_of(name);
  HANSA_TRY(const auto rows, view.range(prefix, {}, max_incomplete_scanned));
  std::vector<PendingEntry> entries;
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(PendingTag record, decode<PendingTag>(row.value));
    if (record.digest != digest) continue;
    HANSA_TRY(oci::Tag tag, oci::Tag::parse(std::string_view(row.key).substr(prefix.size())));
    entries.push_back({std::move(tag), std::move(record), row.mod});
  }
  return entries;
}

// Returns the current state of the claimed tag, or fails if the claim is lost.
Result<MirrorTag> check_claim(const Planning& planning, const MirrorChange& change) {
  HANSA_TRY(MirrorTag state, mirror_tag(planning.view, change.repository, change.claim->tag));
  const bool is_own = follows(state, change.source);
  if (is_own && (state.version == change.claim->seen || state.digest == change.digest)) return state;
  return make_error(ErrorCode::precondition, Subject::tag,
                    "tag " + change.claim->tag.text() + " of repository " + change.repository.text() +
                        (!is_own ? " has another source" : " changed while the upstream was asked"));
}

bool is_as_claimed(const MirrorTag& state, const MirrorChange& change) {
  return state.digest == change.digest && (state.upstream.empty() || change.source.has_address(state.upstream));
}

void draft_mirrored_tag(const Planning& planning, const MirrorChange& change, const std::string& media_type,
                        const oci::Tag& tag, Revision mod, Draft& draft) {
  TagRecord record;
  record.digest = change.digest;
  record.media_type = media_type;
  record.pushed_ms = wall_ms(planning);
  record.upstream = change.source.upstream;
  if (change.claim && change.claim->pushed)
    set_push_time(record, oci::time_on_arrival(*change.claim->pushed, record.pushed_ms));
  draft.replace(keys::tag(change.repository, tag), mod, record);
}

// Removes the incomplete manifest, and sets its pending tags and the claimed tag.
Result<void> draft_completion(const Planning& planning, const MirrorChange& change, const std::string& media_type,
                              Draft& draft) {
  const oci::RepositoryName& name = change.repository;
  const std::string key = keys::incomplete(name, change.digest);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  draft.same(key, mod);
  if (mod != 0) draft.remove(key);
  HANSA_TRY(const auto entries, pending_tags_for(planning.view, name, change.digest));
  for (const PendingEntry& entry : entries) {
    if (change.claim && entry.tag == change.claim->tag) continue;
    draft.erase(keys::pending_tag(name, entry.tag), entry.mod);
    HANSA_TRY(const MirrorTag state, mirror_tag(planning.view, name, entry.tag));
    if (!state.pending) continue;
    const MirrorChange own{name, change.digest, {.upstream = entry.record.upstream}};
    draft_mirrored_tag(planning, own, media_type, entry.tag, state.version.tag, draft);
  }
  if (!change.claim) return {};
  HANSA_TRY(const MirrorTag state, check_claim(planning, change));
  const std::string pending_key = keys::pending_tag(name, change.claim->tag);
  draft.same(pending_key, state.version.pending);
  if (state.version.pending != 0) draft.remove(pending_key);
  if (state.pending || !is_as_claimed(state, change)) {
    draft_mirrored_tag(planning, change, media_type, change.claim->tag, state.version.tag, draft);
  }
  return {};
}

Error mirror_limit(const oci::RepositoryName& name) {
  return make_error(ErrorCode::too_many, Subject::manifest,
                    "repository " + name.text() + " cannot record this manifest before its blobs have arrived");
}

Result<void> require_fewer(const Planning& planning, const oci::RepositoryName& name, const std::string& prefix,
                           std::size_t limit) {
  HANSA_TRY(const auto rows, planning.view.range(prefix, {}, limit));
  if (rows.size() < limit) return {};
  return mirror_limit(name);
}

Result<void> draft_pending_tag(const Planning& planning, const MirrorChange& change, Draft& draft) {
  const oci::RepositoryName& name = change.repository;
  HANSA_TRY(const MirrorTag state, check_claim(planning, change));
  if (is_as_claimed(state, change)) return {};
  HANSA_RETURN_IF_ERROR(require_fewer(planning, name, keys::pending_tags_of(name), max_pending_tags));
  HANSA_TRY(const auto others, pending_tags_for(planning.view, name, change.digest));
  if (others.size() >= max_tags_per_incomplete) return mirror_limit(name);
  PendingTag record;
  record.upstream = change.source.upstream;
  record.digest = change.digest;
  record.replaces = state.version.tag;
  const std::string key = keys::pending_tag(name, change.claim->tag);
  draft.same(keys::tag(name, change.claim->tag), state.version.tag);
  draft.replace(key, state.version.pending, record);
  return {};
}

Result<void> claim_mirrored(const Planning& planning, const MirrorChange& change, Draft& draft) {
  HANSA_RETURN_IF_ERROR(claim_kind(planning, change.repository, change.source, draft));
  if (change.source.kind == RepositoryKind::cache) return {};
  return require_unpurged(planning.view, change.repository, change.digest, nullptr);
}

// Planning one of these commits again is harmless, because it compares what the caller saw or only evicts.
Plan mirror_plan(Draft draft) {
  if (draft.writes() == 0) return Plan{};
  Plan plan = std::move(draft).plan(cause::mirror);
  plan.repeatable = true;
  return plan;
}

}  // namespace

Result<Plan> plan_add_incomplete(const Planning& planning, const MirrorChange& change, const std::string& media_type,
                                 const std::string& body) {
  const oci::RepositoryName& name = change.repository;
  HANSA_TRY(const auto complete, planning.view.manifest(name, change.digest));
  if (complete) return plan_mirror_tag(planning, change);
  if (body.size() > max_incomplete_body) return mirror_limit(name);
  const std::string key = keys::incomplete(name, change.digest);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (mod == 0)
    HANSA_RETURN_IF_ERROR(require_fewer(planning, name, keys::incomplete_of(name), max_incomplete_manifests));
  Draft draft(planning.operation);
  if (change.claim) HANSA_RETURN_IF_ERROR(draft_pending_tag(planning, change, draft));
  if (mod != 0 && draft.writes() == 0) return Plan{};
  HANSA_RETURN_IF_ERROR(claim_mirrored(planning, change, draft));
  IncompleteManifest record;
  record.upstream = change.source.upstream;
  record.media_type = media_type;
  record.body = body;
  draft.same(keys::manifest(name, change.digest), 0).replace(key, mod, record);
  HANSA_RETURN_IF_ERROR(
      add_push_guards(planning, name, draft));  // A concurrent sweep must see which links are protected.
  return mirror_plan(std::move(draft));
}

Result<Plan> plan_mirror_manifest(const Planning& planning, const MirrorChange& change, ManifestPut put) {
  HANSA_TRY(const auto existing, planning.view.manifest(change.repository, change.digest));
  if (existing) return plan_mirror_tag(planning, change);
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(draft_completion(planning, change, put.manifest->media_type, draft));
  put.source = change.source;
  HANSA_TRY(Plan plan, plan_put_manifest(planning, put));
  plan.cause = cause::mirror;
  meta::Commit more = *std::move(draft).plan().commit;
  std::ranges::move(more.compares, std::back_inserter(plan.commit->compares));
  std::ranges::move(more.puts, std::back_inserter(plan.commit->puts));
  std::ranges::move(more.deletes, std::back_inserter(plan.commit->deletes));
  return plan;
}

Result<Plan> plan_mirror_tag(const Planning& planning, const MirrorChange& change) {
  HANSA_TRY(const auto manifest, planning.view.manifest(change.repository, change.digest));
  if (!manifest) {
    return make_error(ErrorCode::not_found, Subject::manifest,
                      "manifest " + change.digest.text() + " is not in repository " + change.repository.text());
  }
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(draft_completion(planning, change, manifest->media_type, draft));
  if (draft.writes() == 0) return Plan{};
  HANSA_RETURN_IF_ERROR(claim_mirrored(planning, change, draft));
  draft.same(keys::manifest(change.repository, change.digest), manifest->mod);
  HANSA_RETURN_IF_ERROR(add_push_guards(planning, change.repository, draft));
  return mirror_plan(std::move(draft));
}

Result<Plan> plan_set_tag_origins(const Planning& planning, const oci::RepositoryName& name,
                                  std::span<const TagOrigin> origins) {
  Draft draft(planning.operation);
  for (const TagOrigin& origin : origins) {
    HANSA_TRY(const auto visible, planning.view.tag(name, origin.tag));
    HANSA_TRY(auto stored, planning.view.tag_record(name, origin.tag));
    if (visible && stored && stored->record.upstream == origin.upstream && stored->record.conflict == origin.conflict &&
        stored->record.kept == origin.kept) {
      continue;
    }
    if (!visible || !stored || stored->mod != origin.mod) {
      return make_error(ErrorCode::precondition, Subject::tag,
                        "tag " + origin.tag.text() + " of repository " + name.text() + " has just changed");
    }
    TagRecord& record = stored->record;
    record.pushed_mod = record.pushed_at(stored->mod);
    record.upstream = origin.upstream;
    record.conflict = origin.conflict;
    record.kept = origin.kept;
    draft.replace(keys::tag(name, origin.tag), stored->mod, record);
  }
  if (draft.writes() == 0) return Plan{};
  HANSA_RETURN_IF_ERROR(add_push_guards(planning, name, draft));
  Plan plan = std::move(draft).plan();
  plan.repeatable = true;
  return plan;
}

Result<Plan> plan_remove_incomplete(const Planning& planning, const oci::RepositoryName& name,
                                    const oci::Digest& digest) {
  const std::string key = keys::incomplete(name, digest);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (mod == 0) return Plan{};
  Draft draft(planning.operation);
  draft.erase(key, mod);
  HANSA_TRY(const auto entries, pending_tags_for(planning.view, name, digest));
  for (const PendingEntry& entry : entries) {
    draft.erase(keys::pending_tag(name, entry.tag), entry.mod);
  }
  return mirror_plan(std::move(draft));
}

Result<Plan> plan_remove_pending_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag) {
  const std::string key = keys::pending_tag(name, tag);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  Draft draft(planning.operation);
  if (mod != 0) draft.erase(key, mod);
  return mirror_plan(std::move(draft));
}

Result<Plan> plan_evict(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                        const std::optional<TaskLeadership>& task) {
  HANSA_TRY(const auto manifest, planning.view.manifest_record(name, digest));
  if (!manifest) return Plan{};
  HANSA_TRY(const bool cached, is_cache(planning.view, name));
  if (!cached)
    return make_error(ErrorCode::referenced, Subject::manifest,
                      name.text() + " is hosted, so nothing in it is evicted");
  HANSA_TRY(Plan plan, plan_delete_manifest(planning, name, digest));
  plan.cause = cause::eviction;
  if (task) plan.commit->compares.push_back({task->key, task->create, meta::Compare::Field::create});
  return plan;
}

// A push of the manifest or of a tag writes the push guard, which the delete compares.
Result<Plan> plan_remove_mirrored_attachment(const Planning& planning, const oci::RepositoryName& name,
                                             const oci::Digest& digest, const KindClaim& source) {
  HANSA_TRY(const auto manifest, planning.view.manifest_record(name, digest));
  if (!manifest || !source.has_address(manifest->record.upstream)) return Plan{};
  HANSA_TRY(const auto tags, planning.view.tags_of(name, digest, max_examined_tags));
  if (tags.size() == max_examined_tags) return Plan{};  // A further tag may be an ordinary one.
  for (const oci::Tag& tag : tags) {
    HANSA_TRY(const MirrorTag state, mirror_tag(planning.view, name, tag));
    if (!follows(state, source) || !oci::subject_of(tag.text(), digest)) return Plan{};
  }
  HANSA_TRY(Plan plan, plan_delete_manifest(planning, name, digest));
  plan.cause = cause::mirror;
  return plan;
}

Result<Plan> plan_note_blob_use(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                std::uint64_t min_age) {
  HANSA_TRY(const auto blob, planning.view.blob(name, digest));
  if (!blob || blob->referenced || blob->manifest) return Plan{};
  HANSA_TRY(auto link, planning.view.link(name, digest));
  if (!link || link->record.upstream.empty()) return Plan{};
  HANSA_TRY(const std::uint64_t age, planning.view.age(link->mod));
  if (age < min_age) return Plan{};
  HANSA_TRY(const auto awaited, find_awaited_blob(planning.view, name, digest));
  if (awaited) return Plan{};
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(compare_tick(planning, draft));
  draft.replace(keys::link(name, digest), link->mod, link->record);
  return std::move(draft).plan();
}

Result<Plan> plan_evict_blob(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                             Revision mod, const TaskLeadership& task) {
  HANSA_TRY(const Revision current, planning.view.mod_of(keys::link(name, digest)));
  HANSA_TRY(const auto awaited, find_awaited_blob(planning.view, name, digest));
  HANSA_TRY(const NameState state, name_state(planning.view, name));
  if (current != mod || awaited || state.kind == RepositoryKind::hosted) return Plan{};
  HANSA_TRY(Plan plan, plan_delete_blob(planning, name, digest));
  plan.cause = cause::eviction;
  plan.commit->compares.push_back({task.key, task.create, meta::Compare::Field::create});
  return plan;
}

Result<Plan> plan_remove_mirrored_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag,
                                      const KindClaim& source) {
  HANSA_TRY(const auto kind, kind_record(planning.view, name));
  HANSA_TRY(const MirrorTag state, mirror_tag(planning.view, name, tag));
  if (!state.digest || !source.has_address(state.upstream) || kind.record.kind != source.kind) return Plan{};
  if (state.pending) return plan_remove_pending_tag(planning, name, tag);
  HANSA_TRY(Plan plan, plan_delete_tag(planning, name, tag));
  plan.commit->compares.push_back({keys::repository_kind(name), kind.mod});
  plan.cause = cause::mirror;
  return plan;
}

Result<Plan> plan_forget_expired(const Planning& planning, const oci::RepositoryName& name,
                                 const std::vector<oci::Tag>& tags) {
  Draft draft(planning.operation);
  for (std::size_t i = 0; i < tags.size() && i < max_sweep_records; ++i) {
    const std::string key = keys::expired(name, tags[i]);
    HANSA_TRY(const Revision mod, planning.view.mod_of(key));
    if (mod != 0) draft.erase(key, mod);
  }
  return mirror_plan(std::move(draft));
}

}  // namespace hansa::catalog
