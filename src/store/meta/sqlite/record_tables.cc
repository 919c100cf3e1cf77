#include "store/meta/sqlite/record_tables.h"

#include <fmt/core.h>

#include "store/meta/sqlite/vfs.h"

namespace hansa::meta::sqlite {
namespace {

constexpr std::int64_t database_format = 1;
constexpr std::size_t rebuild_page = 500;  // Records per read when a projection is rebuilt.

// After an unclean shutdown, a database up to this size is checked, which takes tens of milliseconds. Checking a larger
// one would delay startup. Page checksums protect databases of any size.
constexpr std::int64_t max_checked_pages = 16'384;

// Passes all records to the projection as change sets, in key order.
Result<void> rebuild(Connection& connection, Projection& projection, Revision revision) {
  HANSA_RETURN_IF_ERROR(projection.create(connection));
  std::string after;
  while (true) {
    HANSA_TRY(auto page, records_after(connection, after, rebuild_page));
    if (page.empty()) return {};
    after = page.back().key;
    ChangeSet changes{.revision = revision, .changes = {}};
    for (auto& record : page) changes.changes.push_back({.now = std::move(record), .deleted = false});
    HANSA_RETURN_IF_ERROR(projection.apply(connection, changes));
  }
}

// The new tables are first written to the WAL and then to the database, and may be as large as the database is now.
std::string advice_for_rebuild(Connection& connection) {
  auto count = connection.prepare("PRAGMA page_count");
  const std::int64_t pages = count && count->step().value_or(false) ? count->column_int(0) : 0;
  return fmt::format(
      "; the database is unchanged, so either free {} MiB on its disk and start again, or start the "
      "version of Hansa that ran before and delete images there",
      2 * static_cast<std::uint64_t>(pages * page_size) / MiB + 1);
}

}  // namespace

Result<void> Projection::history_lost(Connection&, Revision) {
  return {};
}

// `kv` has a rowid because manifests are large. Without one, a row above 1 KB takes an overflow page of its own, which
// every search that passes the row must read (https://sqlite.org/withoutrowid.html, section 4). The files of earlier
// versions keep that layout, and all statements work with both.
Result<void> create_record_tables(Connection& connection, std::string_view path) {
  HANSA_RETURN_IF_ERROR(connection.execute(
      "BEGIN IMMEDIATE;"
      "CREATE TABLE IF NOT EXISTS meta(k TEXT PRIMARY KEY, v INTEGER) WITHOUT ROWID;"
      "CREATE TABLE IF NOT EXISTS kv(k TEXT PRIMARY KEY, v BLOB NOT NULL, c INTEGER NOT NULL, m INTEGER NOT NULL,"
      " n INTEGER NOT NULL, l INTEGER NOT NULL);"
      "CREATE INDEX IF NOT EXISTS kv_lease ON kv(l) WHERE l<>0;"
      "INSERT OR IGNORE INTO meta VALUES('format',1),('revision',0);"
      "COMMIT;"));
  HANSA_TRY(const auto format, get_meta(connection, "format"));
  if (format <= database_format) return {};
  return make_error(
      ErrorCode::unsupported,
      fmt::format("the database {} has format {} and was written by a newer version; upgrade Hansa on this node", path,
                  format));
}

Result<void> check_structure(Connection& connection) {
  {
    HANSA_TRY(auto count, connection.prepare("PRAGMA page_count"));
    HANSA_TRY(const bool row, count.step());
    if (!row || count.column_int(0) > max_checked_pages) return {};
  }
  HANSA_TRY(auto read, connection.prepare("PRAGMA quick_check(1)"));
  HANSA_TRY(const bool row, read.step());
  if (row && read.column_text(0) == "ok") return {};
  return make_error(ErrorCode::corrupt, "the integrity check failed: " + std::string(read.column_text(0)));
}

Result<std::int64_t> get_meta(Connection& connection, std::string_view key) {
  HANSA_TRY(auto read, connection.prepare("SELECT v FROM meta WHERE k=?1"));
  read.bind(1, key);
  HANSA_TRY(const bool row, read.step());
  return row ? read.column_int(0) : 0;
}

Result<void> set_meta(Connection& connection, std::string_view key, std::int64_t value) {
  HANSA_TRY(auto write, connection.prepare("INSERT OR REPLACE INTO meta(k,v) VALUES(?1,?2)"));
  return write.bind(1, key).bind(2, value).run();
}

Result<std::vector<KeyValue>> records_after(Connection& connection, std::string_view after, std::size_t limit) {
  std::vector<KeyValue> page;
  HANSA_TRY(auto read, connection.prepare("SELECT k,v,c,m,n FROM kv WHERE k>?1 ORDER BY k LIMIT ?2"));
  read.bind(1, after).bind(2, static_cast<std::int64_t>(limit));
  while (true) {
    HANSA_TRY(const bool row, read.step());
    if (!row) return page;
    page.push_back({std::string(read.column_text(0)), std::string(as_text(read.column_blob(1))),
                    static_cast<Revision>(read.column_int(2)), static_cast<Revision>(read.column_int(3)),
                    static_cast<std::uint64_t>(read.column_int(4))});
  }
}

Result<void> prepare_projections(Connection& connection, std::span<Projection* const> projections, Revision revision) {
  for (auto* projection : projections) {
    const std::string key = "projection:" + std::string(projection->name());
    HANSA_TRY(const auto version, get_meta(connection, key));
    if (version == projection->schema_version()) continue;
    HANSA_RETURN_IF_ERROR(connection.execute("BEGIN IMMEDIATE"));
    auto rebuilt = rebuild(connection, *projection, revision);
    if (rebuilt) rebuilt = set_meta(connection, key, projection->schema_version());
    if (rebuilt) rebuilt = connection.execute("COMMIT");
    if (rebuilt) continue;
    static_cast<void>(connection.execute("ROLLBACK").has_value());  // The error may already have caused a rollback.
    Error error = std::move(rebuilt).error();
    if (error.code == ErrorCode::out_of_space && version != 0) error.message += advice_for_rebuild(connection);
    return std::move(error).with_context("failed to rebuild the tables of " + std::string(projection->name()));
  }
  return {};
}

}  // namespace hansa::meta::sqlite
