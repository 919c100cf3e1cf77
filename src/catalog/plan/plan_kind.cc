#include "catalog/plan/plan_kind.h"

#include <algorithm>
#include <set>

#include "base/mutant.h"
#include "catalog/internal_repository.h"
#include "catalog/records/key_names.h"
#include "catalog/records/mirror_records.h"

namespace hansa::catalog {
namespace {

KindRecord kind_record_for(const KindClaim& claim) {
  KindRecord record;
  record.kind = claim.kind;
  if (claim.kind == RepositoryKind::cache) {
    record.upstream = claim.upstream;
    record.by_wildcard = claim.by_wildcard;
  }
  return record;
}

Error cache_is_being_dropped(ErrorCode code, const oci::RepositoryName& name) {
  return make_error(code, Subject::repository, "the cache " + name.text() + " is being removed; try again soon");
}

Result<void> check_kind_claim(const oci::RepositoryName& name, const NameState& state, const KindClaim& claim) {
  const bool fits = state.kind.value_or(claim.kind) == claim.kind;
  if (claim.upstream.empty()) {
    if (state.is_dropped) return cache_is_being_dropped(ErrorCode::unavailable, name);
    return fits ? Result<void>() : push_into_cache(name, state.upstream);
  }
  if (fits && !state.is_dropped && !(claim.by_wildcard && state.in_namespace)) return {};
  return make_error(
      ErrorCode::precondition, Subject::repository,
      fmt::format("{0} no longer takes images from {1}; see `hansa sync explain {0}`", name.text(), claim.upstream));
}

// Removes the next records of a cache. No tombstones are written, because nothing may bring that content back.
Result<void> draft_cached_records_removal(const Planning& planning, const oci::RepositoryName& name, Draft& draft) {
  const auto by_digest = [&name](const char* kind) { return kind + name.text() + "@"; };
  for (const std::string& prefix :
       {keys::pending_tags_of(name), keys::incomplete_of(name), keys::tag(name, {}), keys::expired(name, {}),
        by_digest(key_name::manifest), by_digest(key_name::tombstone), by_digest(key_name::link)}) {
    HANSA_TRY(const auto rows, planning.view.range(prefix, {}, max_sweep_records - draft.writes()));
    for (const meta::KeyValue& row : rows) draft.erase(row.key, row.mod);
    if (draft.writes() == max_sweep_records) break;
  }
  return {};
}

Result<Plan> guarded_kind_plan(const Planning& planning, const oci::RepositoryName& name, Draft draft) {
  HANSA_RETURN_IF_ERROR(add_delete_guards(planning, name, draft));
  Plan plan = std::move(draft).plan();
  plan.repeatable = true;
  return plan;
}

}  // namespace

// The cause marks a refusal that no login can lift, so that an anonymous client gets 403 and no challenge.
Error push_into_cache(const oci::RepositoryName& name, const std::string& upstream) {
  return make_error(
             ErrorCode::denied, Subject::repository,
             fmt::format("{0} is a cache{1} and takes no pushes; push to another name. To keep, tag or sign a cached "
                         "image, copy it with `hansa images promote {0}:TAG OTHER:TAG`. To use this name for your own "
                         "images, an administrator runs `hansa sync set-kind {0} hosted --drop`",
                         name.text(), upstream.empty() ? "" : " of " + upstream))
      .with_cause(ErrorCause::policy)
      .with_details({{"refusedBy", "cache"}});
}

Result<void> claim_kind(const Planning& planning, const oci::RepositoryName& name, const KindClaim& claim,
                        Draft& draft) {
  if (is_internal(name)) return {};
  HANSA_TRY(auto stored, kind_record(planning.view, name));
  const bool is_hosted = stored.mod != 0 && stored.record.kind == RepositoryKind::hosted;
  if (is_hosted && claim.upstream.empty()) return {};  // Most pushes need no further read.
  HANSA_TRY(const NameState state, name_state(planning.view, name));
  if (!mutant(Mutant::kind_not_enforced)) HANSA_RETURN_IF_ERROR(check_kind_claim(name, state, claim));
  if (claim.by_wildcard) draft.same(namespace_key_of(name), 0);
  if (stored.mod == 0) {
    draft.replace(keys::repository_kind(name), 0, kind_record_for(claim));
  } else if (!is_hosted && claim.by_wildcard && !stored.record.by_wildcard) {
    stored.record.by_wildcard = true;
    draft.replace(keys::repository_kind(name), stored.mod, stored.record);
  }
  return {};
}

Result<Plan> plan_change_kind(const Planning& planning, const oci::RepositoryName& name, const KindClaim& wanted) {
  HANSA_TRY(const NameState state, name_state(planning.view, name));
  if (state.is_dropped) return cache_is_being_dropped(ErrorCode::precondition, name);
  HANSA_TRY(const Revision mod, planning.view.mod_of(keys::repository_kind(name)));
  if (mod != 0 && state.kind == wanted.kind) return Plan{};
  KindRecord record = kind_record_for(wanted);
  record.converted = state.kind.value_or(wanted.kind) != wanted.kind;
  Draft draft(planning.operation);
  draft.replace(keys::repository_kind(name), mod, record);
  if (wanted.by_wildcard) draft.same(namespace_key_of(name), 0);  // A new namespace would drop the content at once.
  return guarded_kind_plan(planning, name, std::move(draft));
}

Result<Plan> plan_free_name(const Planning& planning, const oci::RepositoryName& name) {
  HANSA_TRY(const auto content, planning.view.repository_state(name));
  HANSA_TRY(const bool is_arriving, has_records(planning.view, keys::incomplete_of(name)));
  if (is_arriving || (content && content->manifests + content->tombstones > 0)) {
    return make_error(ErrorCode::referenced, Subject::repository,
                      name.text() +
                          " still has images, or deleted ones that can be restored; free the name once they "
                          "are deleted and garbage collection has removed them");
  }
  HANSA_TRY(const Revision mod, planning.view.mod_of(keys::repository_kind(name)));
  if (mod == 0) return Plan{};
  Draft draft(planning.operation);
  draft.erase(keys::repository_kind(name), mod);
  return guarded_kind_plan(planning, name, std::move(draft));
}

Result<Plan> plan_drop_cache(const Planning& planning, const oci::RepositoryName& name, AfterDrop after) {
  HANSA_TRY(auto stored, kind_record(planning.view, name));
  if (stored.record.kind != RepositoryKind::cache) {
    return after == AfterDrop::hosted ? plan_change_kind(planning, name, {}) : Plan{};
  }
  const std::string key = keys::repository_kind(name);
  Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(draft_cached_records_removal(planning, name, draft));
  const bool is_last_step = draft.writes() < max_sweep_records;
  draft.same(key, stored.mod);
  if (!is_last_step) {
    if (!std::exchange(stored.record.dropping, true)) draft.put(key, stored.record);
  } else if (after == AfterDrop::hosted) {
    draft.put(key, KindRecord{});
  } else {
    draft.remove(key);
  }
  return guarded_kind_plan(planning, name, std::move(draft));
}

Result<bool> changes_only_caches(Snapshot& view, const meta::Commit& commit) {
  std::set<std::string_view> repositories;
  for (const meta::Put& put : commit.puts) repositories.insert(split_key(put.key).repository);
  for (const std::string& key : commit.deletes) repositories.insert(split_key(key).repository);
  repositories.erase("");
  for (const std::string_view text : repositories) {
    const auto name = oci::RepositoryName::parse(text);
    if (!name) return false;
    HANSA_TRY(const auto before, kind_record(view, *name));
    const auto put = std::ranges::find(commit.puts, keys::repository_kind(*name), &meta::Put::key);
    const KindRecord after =
        put == commit.puts.end() ? before.record : decode<KindRecord>(put->value).value_or(KindRecord{});
    const bool was_hosted = before.record.kind == RepositoryKind::hosted && (before.mod != 0 || after.converted);
    if (was_hosted || after.kind != RepositoryKind::cache) return false;
  }
  return !repositories.empty();
}

}  // namespace hansa::catalog
