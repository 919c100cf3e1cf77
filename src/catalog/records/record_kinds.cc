#include "catalog/records/record_kinds.h"

#include <algorithm>

namespace hansa::catalog {
namespace {

struct RecordKind {
  std::string_view key;  // A text that ends with '/' is a prefix.
  InBackup rule;
};

constexpr RecordKind record_kinds[] = {
    // Repositories and their content.
    {"link/", InBackup::data},
    {"manifest/", InBackup::data},
    {"tag/", InBackup::data},
    {"repo/", InBackup::data},
    {"format", InBackup::data},
    // The activity log and the history of tags.
    {"activity/", InBackup::data},
    {"activity-dropped", InBackup::data},
    {"grave/", InBackup::data},  // Only the tombstones that the history keeps.
    // Download counts.
    {"pulls/", InBackup::data},
    {"pulled/", InBackup::data},
    {"stats/", InBackup::data},
    {"imported-pulls/", InBackup::data},
    {"folded/", InBackup::omitted},
    // Conflict keys and work in progress.
    {"in/", InBackup::omitted},
    {"quota/", InBackup::omitted},
    {"task/", InBackup::omitted},
    {"restore", InBackup::omitted},
    {"sync/", InBackup::omitted},
    {"incomplete/", InBackup::omitted},
    {"pending/", InBackup::omitted},
    {"event/", InBackup::omitted},
    {"event-progress", InBackup::omitted},
    // What a target shares with this registry. A restored one must not claim to have replaced any of it.
    {"push-mirror/", InBackup::omitted},
    // Deleted content.
    {"expired/", InBackup::omitted},
    // The metadata store and its members. Of the layout, only the number of replicas applies to other members.
    {"layout", InBackup::settings},
    {"head", InBackup::omitted},
    {"writer/", InBackup::omitted},
    {"alarm/", InBackup::omitted},
    {"tick", InBackup::omitted},
    {"addresses", InBackup::omitted},
    {"bucket-cluster", InBackup::omitted},
    {"node/", InBackup::omitted},
    {"alive/", InBackup::omitted},
    {"holds/", InBackup::omitted},
    {"seat/", InBackup::omitted},
    {"reader/", InBackup::omitted},
    // Where the blobs are in a bucket.
    {"object/", InBackup::omitted},
    {"trash/", InBackup::omitted},
    {"horizon", InBackup::omitted},
    {"scrubbed", InBackup::omitted},
    {"adoption/", InBackup::omitted},
    {"adopted/", InBackup::omitted},
    // Accounts. The signing keys depend on the secret of the deployment.
    {"account/key/", InBackup::credential},
    {"account/cache/", InBackup::credential},
    {"account/key-hash/", InBackup::data},
    {"account/user/", InBackup::data},
    {"account/local-user/", InBackup::credential},
    {"account/local-admins", InBackup::data},
    {"account/totals/", InBackup::data},
    {"account/marks/", InBackup::data},
    {"account/stars/", InBackup::data},
    {"account/imported/", InBackup::data},
    {"account/session/", InBackup::omitted},
    {"account/signing-keys", InBackup::omitted},
    {"account/logins-required", InBackup::omitted},
    // Namespaces.
    {"namespace/", InBackup::credential},
    {"namespace-open/", InBackup::data},
    {"namespace-pending/", InBackup::data},
    {"account/namespaces", InBackup::data},
    {"account/robot/", InBackup::credential},
    {"description/", InBackup::data},
    // Keys for signatures.
    {"trust/key/", InBackup::credential},
    {"trust/removed/", InBackup::data},
    {"trust/imported/", InBackup::data},
    {"trust/version", InBackup::data},
    {"trust/keyless/", InBackup::omitted},
    // Vulnerability scans.
    {"scan/result/", InBackup::data},
    {"scan/database/", InBackup::data},
    {"scan/options", InBackup::data},
    {"scan/retry", InBackup::data},
    {"scan/update", InBackup::data},
};

}  // namespace

std::optional<InBackup> backup_rule_of(std::string_view key) {
  for (const RecordKind& kind : record_kinds) {
    if (kind.key.ends_with('/') ? key.starts_with(kind.key) : key == kind.key) return kind.rule;
  }
  return std::nullopt;
}

std::vector<std::string_view> credential_prefixes() {
  std::vector<std::string_view> prefixes;
  for (const RecordKind& kind : record_kinds) {
    if (kind.rule == InBackup::credential) prefixes.push_back(kind.key);
  }
  std::ranges::sort(prefixes);
  return prefixes;
}

}  // namespace hansa::catalog
