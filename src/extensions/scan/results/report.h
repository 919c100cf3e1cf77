// The findings of a vulnerability scan, and their stored form. See docs/design/scanning.md.
//
// A report depends only on the image and the databases. It names no repository and no time, so all repositories share
// it, and a new scan with the same findings stores nothing.
//
// Thread safety: all functions are pure. Those that parse may take long, so call them on a pool.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace hansa::scan {

inline constexpr std::size_t max_report_bytes = 32 * 1024 * 1024;  // Of the stored form.

enum class Severity : std::uint8_t { unknown, low, medium, high, critical };  // In ascending order.
inline constexpr std::size_t severity_count = 5;
std::string_view to_string(Severity severity);  // Returns trivy's name, such as "HIGH".
// Accepts trivy's names in any case. Returns nullopt for other text.
std::optional<Severity> parse_severity(std::string_view text);

struct AffectedPackage {
  std::string name;
  std::string path;  // Empty for a package of the operating system.
  std::string installed_version;
  std::string fixed_version;  // Empty if there is no fix. May list several versions.
  auto operator<=>(const AffectedPackage&) const = default;
};

// One vulnerability with all packages that have it. All text comes from the database or the image, and is untrusted.
struct Finding {
  std::string id;                         // Such as "CVE-2024-3094" or "GHSA-...".
  Severity severity = Severity::unknown;  // The highest, if it differs between the packages.
  std::string title;
  std::string description;
  std::string reference;                  // A URL, chosen as zot chooses it. May be empty.
  std::vector<AffectedPackage> packages;  // Sorted, without duplicates.
  bool fixable() const;                   // Returns true if any package has a fixed version.
  bool operator==(const Finding&) const = default;
};

struct Report {
  std::vector<Finding> findings;  // Sorted by id, each id once.
  // Why the findings may be incomplete, such as a system that trivy does not support. It is not stored with them.
  std::string warning = {};
  bool operator==(const Report&) const = default;
};

// Numbers of distinct vulnerabilities.
struct Counts {
  std::array<std::uint32_t, severity_count> all{};      // Indexed by Severity.
  std::array<std::uint32_t, severity_count> fixable{};  // The subset with Finding::fixable().
  std::uint32_t of(Severity severity) const { return all[static_cast<std::size_t>(severity)]; }
  std::uint32_t total() const;
  std::uint32_t total_fixable() const;
  std::optional<Severity> highest() const;  // Returns nullopt if there is no vulnerability.
  bool operator==(const Counts&) const = default;
};

Counts count_findings(const Report& report);
// Returns the union of the reports. Findings with the same id become one, with the packages of all.
Report merge_reports(const std::vector<const Report*>& reports);

std::string encode_report(const Report& report);
// Fails with ErrorCode::corrupt.
Result<Report> decode_report(std::string_view stored);
// Reads the output of `trivy image --format json` (SchemaVersion 2). Fails with ErrorCode::invalid for anything else,
// so that unexpected output never counts as a clean image.
Result<Report> parse_trivy_report(std::string_view output);

}  // namespace hansa::scan
