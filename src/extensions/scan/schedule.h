// Decides when a manifest is scanned and when a database is checked. All functions are pure. Times are milliseconds
// since 1970.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/io/clock.h"
#include "extensions/scan/results/records.h"
#include "store/meta/store.h"

namespace hansa::scan {

// What a scan on this node would be based on.
struct Basis {
  std::string databases;  // Databases::fingerprint().
  std::string options;    // Trivy::fingerprint().
  // True if this node's options are those at keys::options, which the most recently configured node has written. Only
  // such a node repeats scans that had other options, so that two nodes with different configurations do not replace
  // each other's results for ever.
  bool options_prevail = false;
  meta::Revision retry = 0;  // The last change of keys::retry.
  bool operator==(const Basis&) const = default;
};

// Returns the number of failed attempts that count against the next scan. It is 0 if the basis has changed or the
// operator has asked for a retry since the last failure.
std::uint32_t failed_attempts(const catalog::Stored<ResultRecord>& result, const Basis& basis);
// Returns Failure::attempts for one more failure. Only the operator's request resets it, so a manifest that has used up
// its attempts gets one for each new basis. Otherwise a few images that exceed the time limit could occupy the scanner.
std::uint32_t count_failure(const catalog::Stored<ResultRecord>& result, const Basis& basis);
// Returns when the manifest should be scanned, which may be in the past, or nullopt if it should not.
std::optional<std::int64_t> next_scan(const catalog::Stored<ResultRecord>& result, const Basis& basis,
                                      std::uint32_t max_attempts);

// Returns how long a node starts no scan after this number of consecutive faults of its own. The pause grows, because
// each attempt on a disk that is too small reads a whole database and fills the disk again.
io::Duration pause_after_faults(std::uint32_t faults);

// What this node knows about the source of a database.
struct SourceFacts {
  std::string source;  // DatabaseSource::text.
  // For a source in this registry, the digest of its manifest, or empty text if there is none.
  std::optional<std::string> offered;
  // The record has had this source since this node started. If it has another one now, a node with a later
  // configuration wrote it.
  bool adopted = false;
  io::Duration interval{};
  meta::Revision requested = 0;  // The last change of keys::update.
};

bool is_check_due(const catalog::Stored<DatabaseRecord>& database, const SourceFacts& facts, std::int64_t now_ms);

}  // namespace hansa::scan
