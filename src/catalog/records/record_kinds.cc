#include "catalog/records/record_kinds.h"

#include <algorithm>

namespace hansa::catalog {
namespace {

constexpr RecordKind record_kinds[] = {
    // Repositories and their content.
    {"link/", InBackup::data, LeaseScope::repository, KeyKind::link},
    {"manifest/", InBackup::data, LeaseScope::repository, KeyKind::manifest, Shared::manifest},
    {"tag/", InBackup::data, LeaseScope::repository, KeyKind::tag, Shared::tag},
    {"repository/", InBackup::data, LeaseScope::repository, KeyKind::delete_guard},
    {"format", InBackup::data, LeaseScope::none},
    // The activity log, whose readers pass a barrier, and the history of tags.
    {"activity/", InBackup::data, LeaseScope::none},
    {"activity-dropped", InBackup::data, LeaseScope::none},
    {"image-tombstone/", InBackup::data, LeaseScope::repository,
     KeyKind::tombstone},  // Only the tombstones that the history keeps.
    // Download counts, which only search shows.
    {"pulls/", InBackup::data, LeaseScope::none},
    {"pulled/", InBackup::data, LeaseScope::none},
    {"stats/", InBackup::data, LeaseScope::none},
    {"imported-pulls/", InBackup::data, LeaseScope::key},
    {"folded-batches/", InBackup::omitted, LeaseScope::none},
    // Conflict keys and work in progress.
    {"push-guard/", InBackup::omitted, LeaseScope::none, KeyKind::push_guard},
    {"pushing/", InBackup::omitted, LeaseScope::none},
    {"quota/", InBackup::omitted, LeaseScope::none},
    {"task/", InBackup::omitted, LeaseScope::none},
    {"restore", InBackup::omitted, LeaseScope::key},
    {"sync/", InBackup::omitted, LeaseScope::none},
    {"incomplete/", InBackup::omitted, LeaseScope::repository},
    {"pending/", InBackup::omitted, LeaseScope::repository},
    {"event/", InBackup::omitted, LeaseScope::none},
    {"event-progress", InBackup::omitted, LeaseScope::none},
    // What a target shares with this registry. A restored one must not claim to have replaced any of it.
    {"push-mirror/", InBackup::omitted, LeaseScope::none},
    // Deleted content.
    {"eviction/", InBackup::omitted, LeaseScope::none},
    {"expired/", InBackup::omitted, LeaseScope::repository},
    // The metadata store and its members. Of the layout, only the number of replicas applies to other members.
    {"layout", InBackup::settings, LeaseScope::none, KeyKind::layout},
    {"head", InBackup::omitted, LeaseScope::none, KeyKind::head},
    {"writer/", InBackup::omitted, LeaseScope::none},
    {"alarm/", InBackup::omitted, LeaseScope::none},
    {"tick", InBackup::omitted, LeaseScope::none, KeyKind::tick},
    {"addresses", InBackup::omitted, LeaseScope::none},
    {"bucket-cluster", InBackup::omitted, LeaseScope::none},
    {"node/", InBackup::omitted, LeaseScope::none, KeyKind::node},
    {"liveness/", InBackup::omitted, LeaseScope::none, KeyKind::alive},
    {"watermark/", InBackup::omitted, LeaseScope::none, KeyKind::watermark},
    {"voter/", InBackup::omitted, LeaseScope::none},
    {"reader/", InBackup::omitted, LeaseScope::none},
    // Where the blobs are in a bucket.
    {"object/", InBackup::omitted, LeaseScope::key},
    {"trash/", InBackup::omitted, LeaseScope::none},
    {"horizon", InBackup::omitted, LeaseScope::none},
    {"scrubbed", InBackup::omitted, LeaseScope::none},
    {"adoption/", InBackup::omitted, LeaseScope::none},
    {"adopted/", InBackup::omitted, LeaseScope::none},
    // Accounts. The signing keys depend on the secret of the deployment.
    {"account/key/", InBackup::credential, LeaseScope::key, KeyKind::other, Shared::api_key},
    {"account/cache/", InBackup::credential, LeaseScope::key},
    {"account/key-hash/", InBackup::data, LeaseScope::key},
    {"account/user/", InBackup::data, LeaseScope::key, KeyKind::other, Shared::identity},
    {"account/local-user/", InBackup::credential, LeaseScope::key, KeyKind::other, Shared::user},
    {"account/local-admins", InBackup::data, LeaseScope::key},
    {"account/totals/", InBackup::data, LeaseScope::key},
    {"account/marks/", InBackup::data, LeaseScope::key},
    {"account/stars/", InBackup::data, LeaseScope::key},
    {"account/imported/", InBackup::data, LeaseScope::key},
    {"account/session/", InBackup::omitted, LeaseScope::key},
    {"account/signing-keys", InBackup::omitted, LeaseScope::key},
    {"account/logins-required", InBackup::omitted, LeaseScope::key},
    // Namespaces.
    {"namespace/", InBackup::credential, LeaseScope::key, KeyKind::other, Shared::name_space},
    {"namespace-open/", InBackup::data, LeaseScope::key},
    {"namespace-pending/", InBackup::data, LeaseScope::key},
    {"account/namespaces", InBackup::data, LeaseScope::key},
    {"account/robot/", InBackup::credential, LeaseScope::key, KeyKind::other, Shared::robot},
    {"robot-uses/", InBackup::data, LeaseScope::none},
    {"description/", InBackup::data, LeaseScope::key, KeyKind::other, Shared::description},
    // Keys for signatures.
    {"trust/key/", InBackup::credential, LeaseScope::key, KeyKind::other, Shared::trusted_key},
    {"trust/removed/", InBackup::data, LeaseScope::key},
    {"trust/imported/", InBackup::data, LeaseScope::key},
    {"trust/version", InBackup::data, LeaseScope::key},
    {"trust/keyless/", InBackup::omitted, LeaseScope::key},
    // Paired sites. A restored registry knows that it was paired, but lacks the credential of the site.
    {"site/members", InBackup::data, LeaseScope::key},
    {"site/role", InBackup::omitted, LeaseScope::key},
    {"site/progress", InBackup::omitted, LeaseScope::none},
    {"site/identity/", InBackup::omitted, LeaseScope::none},
    {"site/revoked/", InBackup::data, LeaseScope::none, KeyKind::other, Shared::revocation},
    {"site/purged/", InBackup::data, LeaseScope::none, KeyKind::other, Shared::purge},
    {"site/blob-deleted/", InBackup::data, LeaseScope::none, KeyKind::other, Shared::blob_deletion},
    // Vulnerability scans.
    {"scan/result/", InBackup::data, LeaseScope::key},
    {"scan/database/", InBackup::data, LeaseScope::key},
    {"scan/options", InBackup::data, LeaseScope::key},
    {"scan/retry", InBackup::data, LeaseScope::key},
    {"scan/update", InBackup::data, LeaseScope::key},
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
