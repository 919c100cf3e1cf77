#include "catalog/records/record_kinds.h"

#include <algorithm>

#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

constexpr RecordKind record_kinds[] = {
    // Repositories and their content.
    {key_name::repository_kind, InBackup::data, LeaseScope::repository, KeyKind::repository_kind,
     Shared::repository_kind},
    {key_name::link, InBackup::data, LeaseScope::repository, KeyKind::link},
    {key_name::manifest, InBackup::data, LeaseScope::repository, KeyKind::manifest, Shared::manifest},
    {key_name::tag, InBackup::data, LeaseScope::repository, KeyKind::tag, Shared::tag},
    {key_name::repository, InBackup::data, LeaseScope::repository, KeyKind::delete_guard},
    {key_name::format, InBackup::settings, LeaseScope::none},
    // The activity log, whose readers pass a barrier, and the history of tags.
    {key_name::activity, InBackup::data, LeaseScope::none},
    {key_name::activity_dropped, InBackup::data, LeaseScope::none},
    {key_name::tombstone, InBackup::data, LeaseScope::repository,
     KeyKind::tombstone},  // Only the tombstones that the history keeps.
    // Download counts, which only search shows.
    {key_name::pull_batch, InBackup::data, LeaseScope::none},
    {key_name::pull_page, InBackup::data, LeaseScope::none},
    {key_name::stats, InBackup::data, LeaseScope::none},
    {key_name::imported_pulls, InBackup::data, LeaseScope::key},
    {key_name::folded_batches, InBackup::omitted, LeaseScope::none},
    // Conflict keys and work in progress.
    {key_name::push_guard, InBackup::omitted, LeaseScope::none, KeyKind::push_guard},
    {key_name::pushing, InBackup::omitted, LeaseScope::none},
    {key_name::retention_wait, InBackup::omitted, LeaseScope::none},
    {key_name::quota, InBackup::omitted, LeaseScope::none},
    {key_name::task, InBackup::omitted, LeaseScope::none},
    {key_name::restore, InBackup::omitted, LeaseScope::key},
    {key_name::restored_from, InBackup::omitted, LeaseScope::none},
    {key_name::last_backup, InBackup::omitted, LeaseScope::none},
    {key_name::read_only, InBackup::omitted, LeaseScope::key},
    {key_name::sync, InBackup::omitted, LeaseScope::none},
    {key_name::incomplete, InBackup::omitted, LeaseScope::repository},
    {key_name::pending_tag, InBackup::omitted, LeaseScope::repository},
    {key_name::event, InBackup::omitted, LeaseScope::none},
    {key_name::event_progress, InBackup::omitted, LeaseScope::none},
    // What a target shares with this registry. A restored one must not claim to have replaced any of it.
    {key_name::push_mirror, InBackup::omitted, LeaseScope::none},
    // Deleted content.
    {key_name::eviction, InBackup::omitted, LeaseScope::none},
    {key_name::expired_tag, InBackup::omitted, LeaseScope::repository},
    // The metadata store and its members. Of the layout, only the number of replicas applies to other members.
    {key_name::layout, InBackup::settings, LeaseScope::none, KeyKind::layout},
    {key_name::head, InBackup::omitted, LeaseScope::none, KeyKind::head},
    {key_name::writer, InBackup::omitted, LeaseScope::none},
    {key_name::alarm, InBackup::omitted, LeaseScope::none},
    {key_name::tick, InBackup::omitted, LeaseScope::none, KeyKind::tick},
    {key_name::addresses, InBackup::omitted, LeaseScope::none},
    {key_name::bucket_cluster, InBackup::omitted, LeaseScope::none},
    {key_name::node, InBackup::omitted, LeaseScope::none, KeyKind::node},
    {key_name::liveness, InBackup::omitted, LeaseScope::none, KeyKind::alive},
    {key_name::watermark, InBackup::omitted, LeaseScope::none, KeyKind::watermark},
    {key_name::voter, InBackup::omitted, LeaseScope::none},
    {key_name::reader, InBackup::omitted, LeaseScope::none},
    // Where the blobs are in a bucket.
    {key_name::object, InBackup::omitted, LeaseScope::key},
    {key_name::damaged_object, InBackup::omitted, LeaseScope::none},
    {key_name::trash, InBackup::omitted, LeaseScope::none},
    {key_name::horizon, InBackup::omitted, LeaseScope::none},
    {key_name::scrubbed, InBackup::omitted, LeaseScope::none},
    {key_name::adoption, InBackup::omitted, LeaseScope::none},
    {key_name::adopted, InBackup::omitted, LeaseScope::none},
    // Accounts. The signing keys depend on the secret of the deployment.
    {key_name::api_key, InBackup::credential, LeaseScope::key, KeyKind::other, Shared::api_key},
    {key_name::cache_credential, InBackup::credential, LeaseScope::key},
    {key_name::api_key_hash, InBackup::data, LeaseScope::key},
    {key_name::user, InBackup::data, LeaseScope::key, KeyKind::other, Shared::identity},
    {key_name::local_user, InBackup::credential, LeaseScope::key, KeyKind::other, Shared::user},
    {key_name::local_admins, InBackup::data, LeaseScope::key},
    {key_name::account_totals, InBackup::data, LeaseScope::key},
    {key_name::account_marks, InBackup::data, LeaseScope::key},
    {key_name::account_stars, InBackup::data, LeaseScope::key},
    {key_name::account_imported, InBackup::data, LeaseScope::key},
    {key_name::session, InBackup::omitted, LeaseScope::key},
    {key_name::signing_keys, InBackup::omitted, LeaseScope::key},
    {key_name::logins_required, InBackup::omitted, LeaseScope::key},
    // Namespaces.
    {key_name::name_space, InBackup::credential, LeaseScope::key, KeyKind::other, Shared::name_space},
    {key_name::open_namespace, InBackup::data, LeaseScope::key},
    {key_name::pending_namespace, InBackup::data, LeaseScope::key},
    {key_name::namespace_index, InBackup::data, LeaseScope::key},
    {key_name::robot, InBackup::credential, LeaseScope::key, KeyKind::other, Shared::robot},
    {key_name::robot_uses, InBackup::data, LeaseScope::none},
    {key_name::description, InBackup::data, LeaseScope::key, KeyKind::other, Shared::description},
    // Keys for signatures.
    {key_name::trust_key, InBackup::credential, LeaseScope::key, KeyKind::other, Shared::trusted_key},
    {key_name::trust_removed, InBackup::data, LeaseScope::key},
    {key_name::trust_imported, InBackup::data, LeaseScope::key},
    {key_name::trust_version, InBackup::data, LeaseScope::key},
    {key_name::trust_keyless, InBackup::omitted, LeaseScope::key},
    // Paired sites. A restored registry knows that it was paired, but lacks the credential of the site.
    {key_name::site_members, InBackup::data, LeaseScope::key},
    {key_name::site_role, InBackup::omitted, LeaseScope::key},
    {key_name::site_progress, InBackup::omitted, LeaseScope::none},
    {key_name::site_identity, InBackup::omitted, LeaseScope::none},
    {key_name::site_revoked, InBackup::data, LeaseScope::none, KeyKind::other, Shared::revocation},
    {key_name::site_purged, InBackup::data, LeaseScope::none, KeyKind::other, Shared::purge},
    {key_name::site_blob_deleted, InBackup::data, LeaseScope::none, KeyKind::other, Shared::blob_deletion},
    // Vulnerability scans.
    {key_name::scan_result, InBackup::data, LeaseScope::key},
    {key_name::scan_database, InBackup::data, LeaseScope::key},
    {key_name::scan_options, InBackup::data, LeaseScope::key},
    {key_name::scan_retry, InBackup::data, LeaseScope::key},
    {key_name::scan_update, InBackup::data, LeaseScope::key},
};

}  // namespace

const RecordKind* kind_of_key(std::string_view key) {
  for (const RecordKind& kind : record_kinds) {
    // Every change of the store is looked up, and the first character rules out most rows cheaply.
    if (!key.starts_with(kind.key.front())) continue;
    if (kind.key.ends_with('/') ? key.starts_with(kind.key) : key == kind.key) return &kind;
  }
  return nullptr;
}

std::optional<InBackup> backup_rule_of(std::string_view key) {
  const RecordKind* const kind = kind_of_key(key);
  return kind != nullptr ? std::optional(kind->backup) : std::nullopt;
}

std::vector<std::string_view> credential_prefixes() {
  std::vector<std::string_view> prefixes;
  for (const RecordKind& kind : record_kinds) {
    if (kind.backup == InBackup::credential) prefixes.push_back(kind.key);
  }
  std::ranges::sort(prefixes);
  return prefixes;
}

std::string_view prefix_of(Shared shared) {
  const auto found = std::ranges::find(record_kinds, shared, &RecordKind::shared);
  return shared == Shared::no || found == std::end(record_kinds) ? std::string_view() : found->key;
}

}  // namespace hansa::catalog
