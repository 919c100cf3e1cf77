// The queries for the vulnerabilities of many images, by namespace and repository (docs/reference/api.md).
//
// An *image* here is an image manifest in one repository, with or without a tag, so each platform counts as one. It is
// *affected* if it has the findings that the filter asks for, and *unchecked* if that is unknown without a full scan.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "extensions/scan/results/report.h"

namespace hansa::search {

inline constexpr std::size_t max_overview_rows = 1000;  // On one page. The totals cover all.
inline constexpr std::size_t max_overview_tags = 5;     // For each image of an overview.
inline constexpr std::size_t max_exported_tags = 10'000;
// A page of an export ends at whichever of these it reaches first.
inline constexpr std::size_t max_export_page_images = 1000;
inline constexpr std::size_t max_export_page_bytes = 2UL * 1024 * 1024;  // Of its tags and identifiers.

// All conditions that are set must hold.
struct FindingFilter {
  std::string name_space = {};                            // The first component of the repository's name.
  std::string repository = {};                            // An exact name.
  std::string text = {};                                  // A part of the repository's name, in any case.
  std::optional<scan::Severity> severity = std::nullopt;  // The image has a finding of at least this severity.
  std::string id = {};                                    // The image has this vulnerability. Case is ignored.
};

enum class Grouping : std::uint8_t { name_space, repository, image };

struct OverviewQuery {
  FindingFilter filter = {};
  Grouping by = Grouping::name_space;
  std::size_t offset = 0;
  std::size_t limit = max_overview_rows;
};

struct ExportQuery {
  FindingFilter filter = {};
  std::string after = {};  // ExportPage::next of the previous page.
  std::size_t limit = max_export_page_images;
};

// Numbers of images. The first three cover all images of the selected repositories, whatever their findings are.
struct Tally {
  std::array<std::uint64_t, scan::severity_count> by_worst{};  // Indexed by scan::Severity.
  std::uint64_t clean = 0;
  std::uint64_t unjudged = 0;  // Those without a finding and without a full scan.
  std::uint64_t affected = 0;
  std::uint64_t unchecked = 0;
  std::uint64_t repositories = 0;  // Those with an affected image.
};

struct FindingGroup {
  std::string name;
  Tally tally;
};

struct ListedImage {
  std::string repository;
  std::string digest;
  std::string platform;
  std::vector<std::string> tags;  // The newest ones, including those of the indexes that list it.
  std::uint64_t tag_count = 0;
  std::optional<io::WallTime> pushed;
  std::optional<io::WallTime> pulled;
  bool affected = false;  // Otherwise it is unchecked.
  scan::Counts counts;
  std::string warning;           // Why the counts or the identifiers may be incomplete.
  std::vector<std::string> ids;  // Only in an export: those that the filter asks for, the most severe first.
};

// The rows are the affected and the unchecked images, or the groups that have such images. The worst come first.
struct Overview {
  Tally tally;
  std::uint64_t namespaces = 0;  // Those with an affected image.
  std::uint64_t rows = 0;        // On all pages.
  std::vector<FindingGroup> groups;
  std::vector<ListedImage> images;
};

// Has the same images as an overview, in the order of their repositories and digests.
struct ExportPage {
  std::vector<ListedImage> images;
  std::string next;  // Empty on the last page.
};

}  // namespace hansa::search
