// The tables of the index file that say which vulnerabilities each scan report lists. A row is a function of the
// report's digest, so it never has to be compared with the catalog.
//
// The functions fail with the errors of SQLite. ErrorCode::corrupt means that the file is damaged.
//
// Thread safety: each object uses one connection, within a transaction of the caller.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "extensions/scan/results/records.h"
#include "extensions/search/budget.h"
#include "extensions/search/rows.h"

namespace hansa::search {

// What the reports say about one vulnerability. A report that is in neither set does not list it.
struct ReportMatches {
  std::unordered_set<Fingerprint> affected;
  std::unordered_set<Fingerprint> unread;
};

struct UnreadReport {
  scan::Content content;
  std::int64_t attempts = 0;
};

class ReportRows {
 public:
  explicit ReportRows(meta::sqlite::Connection& connection) : connection_(connection) {}

  // Creates the tables unless they exist.
  Result<void> create_tables();
  // Queues a report for reading, unless the file knows it.
  Result<void> want(const scan::Content& report);
  // Lists the queued reports that were never tried.
  Result<std::vector<UnreadReport>> untried(std::size_t limit);
  // Lists the others whose retry is due by `now`, or after `latest`, which means that the clock was set back.
  Result<std::vector<UnreadReport>> due_retries(Instant now, Instant latest, std::size_t limit);
  // These two do nothing for a report that is not queued.
  Result<void> put(const scan::Content& content, const scan::Report& report);
  Result<void> postpone(const scan::Content& content, const Retry& retry);
  Result<void> remove(Fingerprint report);

  // Reads only the reports that list `id` or are unread. Case is ignored. Also fails like `budget`.
  Result<ReportMatches> find(std::string_view id, Budget& budget);
  // Counts the distinct vulnerabilities of several reports. Returns nullopt if one of them is unread.
  Result<std::optional<scan::Counts>> count_union(const std::vector<scan::Content>& reports);

  using Ids = std::optional<std::vector<std::string>>;
  using IdCache = std::unordered_map<std::uint64_t, std::string>;  // It is valid within one transaction.
  // Lists the vulnerabilities of a report that have at least the severity `least`, the most severe first and then by
  // name. Returns nullopt if the report is unread.
  Result<Ids> ids_of(Fingerprint report, scan::Severity least, IdCache& cache);
  // Returns `id` as the reports spell it, or nothing if none has listed it.
  Result<Ids> spelling_of(std::string_view id);

 private:
  Result<std::optional<std::uint64_t>> find_number(std::string_view id);
  Result<std::uint64_t> assign_number(std::string_view id);

  meta::sqlite::Connection& connection_;
};

}  // namespace hansa::search
