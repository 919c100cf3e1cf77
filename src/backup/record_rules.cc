#include "backup/record_rules.h"

#include <algorithm>
#include <utility>

#include "accounts/records.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/format_record.h"

namespace hansa::backup {
namespace {

// An item that ends with '/' is a prefix. docs/design/commit-table.md describes the records.
constexpr std::string_view excluded_keys[] = {
    // The metadata store and its members.
    "head", "tick", "restore", "layout", "addresses", "bucket-cluster", "node/", "alive/", "holds/", "seat/", "folded/",
    "reader/",
    // Where the blobs are in a bucket.
    "object/", "trash/", "horizon", "scrubbed", "adoption/", "adopted/",
    // Work in progress.
    "task/", "in/", "quota/", "sync/", "incomplete/", "pending/", "event/", "event-progress",
    // Deleted content.
    "grave/", "expired/",
    // Logins. The signing keys depend on the secret of the deployment.
    accounts::keys::session_prefix, accounts::keys::signing_keys};

template <class Record>
Result<RestoredRecord> with_rank(Result<Record> record, std::uint64_t revision, std::uint64_t rank_base) {
  if (!record) return std::move(record).error();
  const std::uint64_t earlier = catalog::restored_rank(*record);
  const catalog::Revision pushed = record->pushed_at(revision);
  catalog::set_restored_rank(*record, pushed == catalog::restored_revision ? earlier : rank_base + pushed);
  record->pushed_mod = catalog::restored_revision;
  return RestoredRecord{.value = catalog::encode(*record), .earlier_rank = earlier};
}

Result<RestoredRecord> without_sessions(const RecordEntry& record) {
  if (record.key.starts_with("account/user/")) {
    HANSA_TRY(auto user, accounts::decode<accounts::UserRecord>(record.value));
    if (user.api_keys.empty()) return RestoredRecord{};
    user.sessions.clear();
    return RestoredRecord{.value = accounts::encode(user)};
  }
  if (record.key.starts_with("account/totals/")) {
    HANSA_TRY(auto totals, accounts::decode<accounts::TotalsRecord>(record.value));
    totals.sessions = 0;
    return RestoredRecord{.value = accounts::encode(totals)};
  }
  return RestoredRecord{.value = record.value};
}

}  // namespace

bool is_backed_up(std::string_view key) {
  return std::ranges::none_of(excluded_keys, [key](std::string_view excluded) {
    return excluded.ends_with('/') ? key.starts_with(excluded) : key == excluded;
  });
}

Result<RestoredRecord> restored_record(const RecordEntry& record, std::uint64_t rank_base) {
  if (!is_backed_up(record.key)) return RestoredRecord{};
  if (record.key == catalog::format_key) {
    HANSA_TRY(const auto format, catalog::decode_format(record.value));
    HANSA_CHECK(catalog::check_format("the registry in the backup", format.number));
  }
  switch (catalog::split_key(record.key).kind) {
    case catalog::KeyKind::tag: return with_rank(catalog::decode_tag(record.value), record.revision, rank_base);
    case catalog::KeyKind::manifest:
      return with_rank(catalog::decode_manifest(record.value), record.revision, rank_base);
    case catalog::KeyKind::link: {
      HANSA_TRY(auto link, catalog::decode_link(record.value));
      link.on.clear();
      return RestoredRecord{.value = catalog::encode(link)};
    }
    default: return without_sessions(record);
  }
}

}  // namespace hansa::backup
