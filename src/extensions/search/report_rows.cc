#include "extensions/search/report_rows.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <numeric>
#include <string>
#include <utility>

#include "extensions/search/encoding.h"
#include "extensions/search/sql.h"

namespace hansa::search {
namespace {

// `vulnerability` gives each id a number. `report.findings` has an item for each finding, which consists of that number
// and the severity. It is NULL until the report was read, and then `due` is. `finding` is an inverted index whose
// terms are the numbers and whose rowid is `report.position`.
constexpr std::string_view report_tables = R"sql(
CREATE TABLE IF NOT EXISTS vulnerability(number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE COLLATE NOCASE);
CREATE TABLE IF NOT EXISTS report(fingerprint INTEGER PRIMARY KEY, digest TEXT, size INTEGER, manifest TEXT,
  due INTEGER, attempts INTEGER, findings BLOB, position INTEGER);
CREATE INDEX IF NOT EXISTS report_due ON report(due) WHERE due IS NOT NULL;
CREATE INDEX IF NOT EXISTS report_position ON report(position) WHERE position IS NOT NULL;
CREATE VIRTUAL TABLE IF NOT EXISTS finding USING fts5(numbers, content='', detail=none, columnsize=0, tokenize=ascii);
)sql";

using FindingItems = std::vector<std::uint64_t>;

std::uint64_t item_of(std::uint64_t number, scan::Severity severity) {
  return number * scan::severity_count + static_cast<std::uint64_t>(severity);
}

// The differences between sorted items are stored. Images share most of their vulnerabilities with a base image, whose
// numbers were assigned together, so that most differences take one byte.
std::string encode_items(FindingItems items) {
  std::ranges::sort(items);
  std::adjacent_difference(items.begin(), items.end(), items.begin());
  return encode(items);
}

Result<void> decode_items(ConstBytes stored, FindingItems& items) {
  items.clear();
  HANSA_RETURN_IF_ERROR(decode(as_text(stored), items));
  std::partial_sum(items.begin(), items.end(), items.begin());
  return {};
}

std::string terms_of(const FindingItems& items) {
  std::string terms;
  for (const std::uint64_t item : items) terms.append(std::to_string(item / scan::severity_count)).append(" ");
  return terms;
}

std::int64_t report_key(const scan::Content& report) {
  return static_cast<std::int64_t>(fingerprint_of(report.digest.text()));
}

Result<std::vector<UnreadReport>> unread_reports(meta::sqlite::Statement& statement) {
  std::vector<UnreadReport> reports;
  HANSA_RETURN_IF_ERROR(for_each_row(statement, [&reports](const meta::sqlite::Statement& row) -> Result<void> {
    const auto digest = oci::Digest::parse(row.column_text(0));
    const auto manifest = oci::Digest::parse(row.column_text(2));
    if (!digest || !manifest) return make_error(ErrorCode::corrupt, "a row of the search index is malformed");
    reports.push_back({{*digest, static_cast<std::uint64_t>(row.column_int(1)), *manifest}, row.column_int(3)});
    return {};
  }));
  return reports;
}

}  // namespace

Result<void> ReportRows::create_tables() {
  return connection_.execute(report_tables);
}

Result<void> ReportRows::want(const scan::Content& report) {
  const std::string digest = report.digest.text();
  const std::string manifest = report.manifest.text();
  HANSA_TRY(auto put, connection_.prepare("INSERT OR IGNORE INTO report VALUES(?1, ?2, ?3, ?4, 0, 0, NULL, NULL)"));
  put.bind(1, report_key(report)).bind(2, digest).bind(3, static_cast<std::int64_t>(report.size));
  return put.bind(4, manifest).run();
}

Result<std::vector<UnreadReport>> ReportRows::untried(std::size_t limit) {
  HANSA_TRY(auto read, connection_.prepare("SELECT digest, size, manifest, attempts FROM report WHERE due=0 LIMIT ?1"));
  return unread_reports(read.bind(1, static_cast<std::int64_t>(limit)));
}

Result<std::vector<UnreadReport>> ReportRows::due_retries(Instant now, Instant latest, std::size_t limit) {
  HANSA_TRY(auto read, connection_.prepare("SELECT digest, size, manifest, attempts FROM report "
                                           "WHERE due>0 AND (due<=?1 OR due>?2) LIMIT ?3"));
  return unread_reports(read.bind(1, now).bind(2, latest).bind(3, static_cast<std::int64_t>(limit)));
}

Result<void> ReportRows::put(const scan::Content& content, const scan::Report& report) {
  FindingItems items;
  for (const scan::Finding& finding : report.findings) {
    HANSA_TRY(const std::uint64_t number, assign_number(finding.id));
    items.push_back(item_of(number, finding.severity));
  }
  Sql sql(connection_);
  HANSA_TRY(const auto last, sql.number("SELECT max(position) FROM report WHERE position IS NOT NULL"));
  const std::int64_t position = last.value_or(0) + 1;
  HANSA_RETURN_IF_ERROR(
      sql.run("UPDATE report SET digest=NULL, size=NULL, manifest=NULL, due=NULL, attempts=NULL, "
              "findings=?2, position=?3 WHERE fingerprint=?1 AND due IS NOT NULL",
              report_key(content), as_bytes(encode_items(items)), position));
  if (connection_.changes() == 0) return {};
  return sql.run("INSERT INTO finding(rowid, numbers) VALUES(?1, ?2)", position, terms_of(items));
}

Result<void> ReportRows::postpone(const scan::Content& content, const Retry& retry) {
  HANSA_TRY(auto update,
            connection_.prepare("UPDATE report SET due=?2, attempts=?3 WHERE fingerprint=?1 AND due IS NOT NULL"));
  return update.bind(1, report_key(content)).bind(2, retry.due).bind(3, retry.attempts).run();
}

Result<void> ReportRows::remove(Fingerprint report) {
  Sql sql(connection_);
  std::optional<std::int64_t> position;
  FindingItems items;
  const auto read = [&](const Sql::Row& row) {
    position = row.column_int(0);
    return decode_items(row.column_blob(1), items);
  };
  HANSA_RETURN_IF_ERROR(
      sql.each("SELECT position, findings FROM report WHERE fingerprint=?1 AND due IS NULL", read, report));
  HANSA_RETURN_IF_ERROR(sql.run("DELETE FROM report WHERE fingerprint=?1", report));
  if (!position) return {};
  return sql.run("INSERT INTO finding(finding, rowid, numbers) VALUES('delete', ?1, ?2)", *position, terms_of(items));
}

Result<ReportMatches> ReportRows::find(std::string_view id, Budget& budget) {
  const auto into = [&budget](std::unordered_set<Fingerprint>& reports) {
    return [&budget, &reports](const Sql::Row& row) {
      reports.insert(static_cast<Fingerprint>(row.column_int(0)));
      return budget.spend();
    };
  };
  Sql sql(connection_);
  ReportMatches matches;
  HANSA_RETURN_IF_ERROR(
      sql.each("SELECT fingerprint FROM report INDEXED BY report_due WHERE due IS NOT NULL", into(matches.unread)));
  HANSA_TRY(const auto number, find_number(id));
  if (!number) return matches;
  HANSA_RETURN_IF_ERROR(
      sql.each("SELECT r.fingerprint FROM finding f CROSS JOIN report r INDEXED BY report_position "
               "ON r.position=f.rowid WHERE finding MATCH ?1",
               into(matches.affected), std::to_string(*number)));
  return matches;
}

Result<std::optional<scan::Counts>> ReportRows::count_union(const std::vector<scan::Content>& reports) {
  FindingItems all;
  FindingItems items;
  for (const scan::Content& report : reports) {
    HANSA_TRY(auto read, connection_.prepare("SELECT findings FROM report WHERE fingerprint=?1 AND due IS NULL"));
    HANSA_TRY(const bool found, read.bind(1, report_key(report)).step());
    if (!found) return std::optional<scan::Counts>();
    HANSA_RETURN_IF_ERROR(decode_items(read.column_blob(0), items));
    FindingItems merged;
    std::ranges::set_union(all, items, std::back_inserter(merged));
    all = std::move(merged);
  }
  // Where the reports rate a vulnerability differently, the highest severity counts, which is its last item.
  scan::Counts counts;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const bool is_last = i + 1 == all.size() || all[i + 1] / scan::severity_count != all[i] / scan::severity_count;
    if (is_last) ++counts.all[all[i] % scan::severity_count];
  }
  return std::optional(counts);
}

Result<ReportRows::Ids> ReportRows::ids_of(Fingerprint report, scan::Severity least, IdCache& cache) {
  Sql sql(connection_);
  HANSA_TRY(const auto stored, sql.texts("SELECT findings FROM report WHERE fingerprint=?1 AND due IS NULL", report));
  if (stored.empty()) return Ids();
  FindingItems items;
  HANSA_RETURN_IF_ERROR(decode_items(as_bytes(stored.front()), items));
  std::array<std::vector<std::string_view>, scan::severity_count> by_severity;
  for (const std::uint64_t item : items) {
    if (item % scan::severity_count < std::to_underlying(least)) continue;
    const auto [id, is_new] = cache.try_emplace(item / scan::severity_count);
    if (is_new) {
      HANSA_TRY(auto found, sql.texts("SELECT id FROM vulnerability WHERE number=?1", id->first));
      if (found.empty()) return missing_row();
      id->second = std::move(found.front());
    }
    by_severity[item % scan::severity_count].push_back(id->second);
  }
  std::vector<std::string> ids;
  for (auto group = by_severity.rbegin(); group != by_severity.rend(); ++group) {
    std::ranges::sort(*group);
    ids.insert(ids.end(), group->begin(), group->end());
  }
  return Ids(std::move(ids));
}

Result<ReportRows::Ids> ReportRows::spelling_of(std::string_view id) {
  HANSA_TRY(auto found, Sql(connection_).texts("SELECT id FROM vulnerability WHERE id=?1", id));
  return Ids(std::move(found));
}

Result<std::optional<std::uint64_t>> ReportRows::find_number(std::string_view id) {
  HANSA_TRY(auto read, connection_.prepare("SELECT number FROM vulnerability WHERE id=?1"));
  HANSA_TRY(const bool found, read.bind(1, id).step());
  return found ? std::optional(static_cast<std::uint64_t>(read.column_int(0))) : std::nullopt;
}

Result<std::uint64_t> ReportRows::assign_number(std::string_view id) {
  HANSA_TRY(const auto known, find_number(id));
  if (known) return *known;
  HANSA_TRY(auto put, connection_.prepare("INSERT INTO vulnerability VALUES(NULL, ?1)"));
  HANSA_RETURN_IF_ERROR(put.bind(1, id).run());
  return static_cast<std::uint64_t>(connection_.last_insert_id());
}

}  // namespace hansa::search
