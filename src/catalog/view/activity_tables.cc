#include "catalog/view/activity_tables.h"

#include <algorithm>
#include <ranges>
#include <string>
#include <utility>

#include "base/strings.h"
#include "catalog/view/interning.h"

namespace hansa::catalog {
namespace {

// Digests are text here, because interning them would keep them in catalog_digest, which replication scans.
constexpr std::string_view activity_schema = R"sql(
DROP TABLE IF EXISTS catalog_activity;
DROP TABLE IF EXISTS catalog_change;
DROP TABLE IF EXISTS catalog_kept;
CREATE TABLE catalog_activity(key TEXT PRIMARY KEY, scope TEXT NOT NULL, kind INTEGER NOT NULL,
  created INTEGER NOT NULL, weight INTEGER NOT NULL, user TEXT NOT NULL, action TEXT NOT NULL, names TEXT NOT NULL,
  digests TEXT NOT NULL, grp TEXT NOT NULL) WITHOUT ROWID;
CREATE INDEX catalog_activity_age ON catalog_activity(kind, created, weight) WHERE kind<2;
CREATE INDEX catalog_activity_keeping ON catalog_activity(scope, created) WHERE kind=2;
CREATE INDEX catalog_activity_oldest ON catalog_activity(created) WHERE kind=2;
CREATE INDEX catalog_activity_group ON catalog_activity(grp, created) WHERE kind=2;
CREATE INDEX catalog_activity_purges ON catalog_activity(scope) WHERE action='purge';
CREATE TABLE catalog_change(scope TEXT NOT NULL, name TEXT NOT NULL, key TEXT NOT NULL, old TEXT NOT NULL,
  keeps INTEGER NOT NULL, time INTEGER NOT NULL, PRIMARY KEY(scope, name, key)) WITHOUT ROWID;
CREATE INDEX catalog_change_keeps ON catalog_change(scope, old) WHERE keeps=1;
CREATE TABLE catalog_kept(name TEXT PRIMARY KEY, weight INTEGER NOT NULL) WITHOUT ROWID;
)sql";
static_assert(std::to_underlying(EntryKind::keeping) == 2);

Result<void> count_kept(meta::sqlite::Connection& connection, std::string_view scope, std::int64_t weight) {
  HANSA_TRY(auto add, connection.prepare("INSERT INTO catalog_kept VALUES(?1, ?2), ('', ?2), ('/'||?3||'/', ?2) "
                                         "ON CONFLICT(name) DO UPDATE SET weight=weight+?2"));
  HANSA_RETURN_IF_ERROR(add.bind(1, history_group_of(scope)).bind(2, weight).bind(3, scope).run());
  if (weight > 0) return {};
  HANSA_TRY(auto remove,
            connection.prepare("DELETE FROM catalog_kept WHERE name IN (?1, '', '/'||?2||'/') AND weight=0"));
  return remove.bind(1, history_group_of(scope)).bind(2, scope).run();
}

Result<void> remove_entry_rows(meta::sqlite::Connection& connection, std::string_view key) {
  std::string scope;
  std::string names;
  std::int64_t kept = 0;
  {
    HANSA_TRY(auto find, connection.prepare("SELECT scope, weight*(kind=2), names FROM catalog_activity WHERE key=?1"));
    HANSA_TRY(const bool found, find.bind(1, key).step());
    if (!found) return {};
    scope = find.column_text(0);
    kept = find.column_int(1);
    names = find.column_text(2);
  }
  if (kept != 0) HANSA_RETURN_IF_ERROR(count_kept(connection, scope, -kept));
  for (const auto name : std::views::split(names, ' ')) {
    HANSA_TRY(auto remove, connection.prepare("DELETE FROM catalog_change WHERE scope=?1 AND name=?2 AND key=?3"));
    HANSA_RETURN_IF_ERROR(remove.bind(1, scope).bind(2, std::string_view(name)).bind(3, key).run());
  }
  HANSA_TRY(auto remove, connection.prepare("DELETE FROM catalog_activity WHERE key=?1"));
  return remove.bind(1, key).run();
}

// Returns the number of rows, and appends their names to `names`.
Result<std::int64_t> insert_change_rows(meta::sqlite::Connection& connection, std::string_view key,
                                        const ActivityRecord& record, const TagChange& change, std::string& names) {
  const std::string from = change.from ? change.from->text() : "";
  const auto insert = [&](std::string_view name) -> Result<void> {
    strings::append_item(names, " ", name);
    HANSA_TRY(auto row, connection.prepare("INSERT OR IGNORE INTO catalog_change VALUES(?1, ?2, ?3, ?4, ?5, ?6)"));
    row.bind(1, record.scope).bind(2, name).bind(3, key).bind(4, from);
    return row.bind(5, std::int64_t{change.keeps}).bind(6, record.time_ms).run();
  };
  for (const oci::Tag& tag : change.tags) HANSA_RETURN_IF_ERROR(insert(tag.text()));
  if (!change.deletes_manifest && !change.tags.empty()) return std::ssize(change.tags);
  const std::string to = change.to ? change.to->text() : "";
  HANSA_RETURN_IF_ERROR(insert(std::string(deleted_manifest_mark) + (change.deletes_manifest ? from : to)));
  return std::ssize(change.tags) + 1;
}

}  // namespace

Result<void> create_activity_tables(meta::sqlite::Connection& connection) {
  return connection.execute(activity_schema);
}

Result<void> apply_activity(meta::sqlite::Connection& connection, const meta::Change& change) {
  const std::string& key = change.now.key;
  HANSA_RETURN_IF_ERROR(remove_entry_rows(connection, key));
  if (change.deleted) return {};
  // An unreadable entry still gets a row, so that it is dropped when it is old.
  const ActivityRecord record = decode<ActivityRecord>(change.now.value).value_or(ActivityRecord{});
  std::int64_t weight = 0;
  std::string names;
  std::string digests;
  for (const TagChange& one : record.changes) {
    HANSA_TRY(const std::int64_t rows, insert_change_rows(connection, key, record, one, names));
    for (const auto& digest : {one.from, one.to}) digests += digest ? digest->text() : "";
    weight += rows;
  }
  weight = std::max<std::int64_t>(weight, 1);
  const bool keeps = std::ranges::any_of(record.changes, &TagChange::keeps) && !record.scope.empty();
  const EntryKind kind = keeps                    ? EntryKind::keeping
                         : record.changes.empty() ? EntryKind::administrative
                                                  : EntryKind::tags;
  if (keeps) HANSA_RETURN_IF_ERROR(count_kept(connection, record.scope, weight));
  HANSA_TRY(auto insert,
            connection.prepare("INSERT INTO catalog_activity VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10)"));
  insert.bind(1, key).bind(2, record.scope).bind(3, std::int64_t{std::to_underlying(kind)});
  insert.bind(4, signed_of(change.now.create)).bind(5, weight).bind(6, record.author.user).bind(7, record.action);
  const std::string group(keeps ? history_group_of(record.scope) : "");
  return insert.bind(8, names).bind(9, digests).bind(10, group).run();
}

}  // namespace hansa::catalog
