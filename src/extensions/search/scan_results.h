// What search queries say about vulnerability scans (search.h). See docs/design/search.md, "Vulnerabilities".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/time.h"
#include "extensions/scan/results/report.h"

namespace hansa::search {

// zot shows this in place of a package's missing path or fixed version, and a search text can match it.
inline constexpr std::string_view not_specified = "Not Specified";

// The scan of a manifest, or of all platforms of an index.
struct Scan {
  // An index is `scanned` only if all its platforms are.
  enum class State : std::uint8_t { disabled, pending, failed, unscannable, scanned };
  State state = State::disabled;
  bool partial = false;  // The state is not `scanned`, but some platforms have a result.
  std::string reason;    // Explains the state. With `scanned`, it is empty unless a later scan has failed.
  // Of distinct vulnerabilities, without Counts::fixable. They are zero only with `scanned`, and otherwise nullopt.
  std::optional<scan::Counts> counts;
  std::optional<io::WallTime> scanned;   // Of the oldest result, like the next one.
  std::optional<io::WallTime> database;  // When the vulnerability database was built.
};

struct Findings {
  std::vector<scan::Finding> items;
  std::uint64_t total = 0;  // Matches on all pages.
  scan::Counts matching;    // Of the matches on all pages.
  scan::Counts unfiltered;  // Before the texts and the severity of the query were applied.
};

}  // namespace hansa::search
