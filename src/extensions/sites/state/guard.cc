#include "extensions/sites/state/guard.h"

#include <algorithm>
#include <map>
#include <utility>

#include "catalog/plan/read_only.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/record_json.h"
#include "extensions/namespaces/records.h"
#include "extensions/sites/state/items.h"
#include "extensions/sites/state/roles.h"

namespace hansa::sites {
namespace {

// What a plan does to the state that standbys copy.
struct SharedWrites {
  std::map<std::string, std::string> records;  // The text is empty for a delete.
  // The key of the *stamp* to write, or empty. A stamp is an item with a random value that announces a purge or a blob
  // deletion, because neither leaves a record that a standby could compare. When the stamp changes, the standby asks
  // the primary which manifests or blobs of the repository are gone.
  std::string stamp;
  bool changes_namespace = false;  // The removal of a namespace begins with a commit that changes no item.
};

SharedWrites shared_writes_of(const catalog::Plan& plan) {
  SharedWrites writes;
  if (!plan.purges.empty()) writes.stamp = std::string(catalog::prefix_of(Shared::purge)) + plan.purges;
  for (const meta::Put& put : plan.commit->puts) {
    if (kind_of(put.key) != Shared::no) writes.records[put.key] = put.value;
    if (put.key == namespaces::keys::index) writes.changes_namespace = true;
    const catalog::KeyParts parts = catalog::split_key(put.key);
    if (plan.cause == catalog::cause::deletion && parts.kind == catalog::KeyKind::link)
      writes.stamp = std::string(catalog::prefix_of(Shared::blob_deletion)).append(parts.repository);
  }
  for (const std::string& key : plan.commit->deletes) {
    if (kind_of(key) != Shared::no) writes.records[key] = "";
  }
  return writes;
}

void put_field(meta::Commit& commit, std::string key, const char* name, Json value) {
  Json record = catalog::json::begin(commit.operation);
  record[name] = std::move(value);
  commit.puts.push_back({.key = std::move(key), .value = format_json(record)});
}

Result<void> amend_at_primary(catalog::Snapshot& view, const SharedWrites& writes, meta::Commit& commit) {
  if (!writes.stamp.empty()) put_field(commit, writes.stamp, "id", commit.operation);
  for (const auto& [key, text] : writes.records) {
    if (kind_of(key) != Shared::identity) continue;
    HANSA_TRY(const bool is_left_over, catalog::has_record(view, primary_identity_key(key)));
    if (is_left_over) commit.deletes.push_back(primary_identity_key(key));
  }
  return {};
}

bool keeps_bindings(const Json& before, const Json& after) {
  for (const auto& binding : json_member(before, "bindings").items()) {
    const Json& kept = json_member(json_member(after, "bindings"), binding.key());
    if (json_member(kept, "subject") != json_member(binding.value(), "subject")) return false;
  }
  return true;
}

// Returns true if the writes are allowed at a standby, because they change no replicated value. As an exception, a
// login may change an identity if the primary's bindings remain. `commit` then also saves the primary's value.
Result<bool> amend_if_local(catalog::Snapshot& view, const SharedWrites& writes, meta::Commit& commit) {
  if (writes.changes_namespace || !writes.stamp.empty()) return false;
  for (const auto& [key, text] : writes.records) {
    HANSA_TRY(Json before, read_value(view, key));
    HANSA_TRY(const Json after, text.empty() ? Result<Json>(Json()) : value_of(kind_of(key), text));
    if (before == after) continue;
    if (kind_of(key) != Shared::identity || !keeps_bindings(before, after)) return false;
    HANSA_RETURN_IF_ERROR(catalog::compare_unchanged(view, primary_identity_key(key), commit));
    put_field(commit, primary_identity_key(key), "value", std::move(before));
  }
  return true;
}

catalog::SiteRole site_role_of(const Pairing& pairing) {
  using catalog::SiteRole;
  switch (pairing.self.role) {
    case Role::fenced: break;
    case Role::joining: return SiteRole::joining;
    case Role::standby: return SiteRole::standby;
    case Role::primary:
      if (!pairing.self.takes_writes()) return SiteRole::switching;
      return pairing.group.members.size() > 1 ? SiteRole::unconfirmed : SiteRole::primary;
  }
  return SiteRole::fenced;
}

}  // namespace

Result<catalog::Mode> read_role(catalog::Snapshot& view) {
  HANSA_TRY(const auto pairing, read_pairing(view));
  if (!pairing) return catalog::Mode();
  return catalog::Mode{.role = site_role_of(*pairing),
                       .role_reason = pairing->self.takes_writes() ? "" : refusal_of_changes(*pairing).message,
                       .missing_names = describe_missing_names(*pairing)};
}

Result<void> guard_changes(const catalog::Planning& planning, const catalog::ModeSource& source, catalog::Plan& plan) {
  meta::Commit& commit = *plan.commit;
  if (plan.only_caches) return {};  // Each site has its own caches.
  if (!commit.puts.empty() && commit.puts.back().key == catalog::restore_key) return {};
  const SharedWrites writes = shared_writes_of(plan);
  if (writes.records.empty() && writes.stamp.empty() && !writes.changes_namespace) return {};
  HANSA_TRY(const bool is_paired, catalog::has_record(planning.view, group_key));
  if (!is_paired) {
    // A standby that joins later must learn the purge too, or an import of an older export there would undo it.
    if (!plan.purges.empty()) put_field(commit, writes.stamp, "id", commit.operation);
    return {};
  }

  HANSA_RETURN_IF_ERROR(catalog::compare_unchanged(planning.view, self_key, commit));
  HANSA_TRY(const catalog::Mode mode, source.in(planning.view));
  if (catalog::modes::primary.contains(mode)) return amend_at_primary(planning.view, writes, commit);
  HANSA_TRY(const bool is_local, amend_if_local(planning.view, writes, commit));
  if (is_local) return {};
  return catalog::refuse_plan(plan, catalog::refusal_in(mode, catalog::modes::primary));
}

}  // namespace hansa::sites
