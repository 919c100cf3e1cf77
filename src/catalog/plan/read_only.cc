#include "catalog/plan/read_only.h"

#include <algorithm>
#include <utility>

#include "catalog/internal_repository.h"
#include "catalog/mode.h"
#include "catalog/plan/record_writes.h"
#include "catalog/records/key_names.h"
#include "catalog/records/record_json.h"

namespace hansa::catalog {
namespace {

bool is_image_key(std::string_view key) {
  const KeyParts parts = split_key(key);
  return (parts.kind == KeyKind::tag || parts.kind == KeyKind::manifest) && !is_internal(parts.repository);
}

// Read-only mode allows blob links, and updates of existing records such as the time of the last pull.
Result<bool> changes_hosted_images(Snapshot& view, const Plan& plan) {
  if (plan.only_caches) return false;
  if (!plan.purges.empty() || std::ranges::any_of(plan.commit->deletes, is_image_key)) return true;
  for (const meta::Put& put : plan.commit->puts) {
    if (plan.cause == cause::deletion && split_key(put.key).kind == KeyKind::link) return true;
    if (put.key.starts_with(key_name::repository_kind)) return true;  // As a cache, the repository could be evicted.
    if (!is_image_key(put.key)) continue;
    if (!plan.cause.empty()) return true;
    HANSA_TRY(const bool exists, has_record(view, put.key));
    if (!exists) return true;
  }
  return false;
}

bool compares_leadership(const meta::Commit& commit) {
  return std::ranges::any_of(commit.compares, [](const auto& one) { return one.key.starts_with(key_name::task); });
}

}  // namespace

void for_fields(Is<ReadOnlyRecord> auto& record, auto field) {
  field("reason", record.reason);
}

constinit const Codec<ReadOnlyRecord> ReadOnlyRecord::codec = json::codec<ReadOnlyRecord>("read-only switch");

Result<std::optional<std::string>> read_only_reason(Snapshot& view) {
  HANSA_TRY(const auto record, find_record<ReadOnlyRecord>(view, key_name::read_only));
  return record ? std::optional(record->reason) : std::nullopt;
}

Result<Plan> plan_read_only(const Planning& planning, const std::optional<std::string>& reason) {
  HANSA_TRY(const Revision mod, planning.view.mod_of(key_name::read_only));
  meta::Commit commit = empty_commit(planning);
  if (reason) {
    ReadOnlyRecord record;
    record.reason = *reason;
    replace_record(commit, key_name::read_only, mod, record);
  } else if (mod != 0) {
    erase_record(commit, key_name::read_only, mod);
  }
  return plan_of(std::move(commit));
}

Result<void> guard_hosted_images(const Planning& planning, Plan& plan) {
  HANSA_TRY(const bool is_guarded, changes_hosted_images(planning.view, plan));
  if (!is_guarded) return {};
  HANSA_TRY(const auto reason, read_only_reason(planning.view));
  if (reason) return refuse_plan(plan, refusal_in({.read_only = true, .read_only_reason = *reason}, modes::writable));
  plan.commit->compares.push_back({.key = key_name::read_only, .equals = 0});
  return {};
}

Result<void> refuse_plan(Plan& plan, Error refusal) {
  if (plan.cause == cause::mirror) {
    return make_error(ErrorCode::precondition, Subject::tag, std::move(refusal.message)).with_cause(refusal.cause);
  }
  if (!compares_leadership(*plan.commit)) return refusal;
  plan.commit.reset();
  return {};
}

}  // namespace hansa::catalog
