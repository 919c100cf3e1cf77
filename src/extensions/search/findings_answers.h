// The answers about the vulnerabilities of many images (findings.h). See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

inline constexpr const char* finding_groupings = "namespace repository image";

struct SeverityCounts {
  static constexpr const char* about = "The findings of an image.";
  std::uint64_t critical = 0;
  std::uint64_t high = 0;
  std::uint64_t medium = 0;
  std::uint64_t low = 0;
  std::uint64_t unknown = 0;
};
void for_fields(Is<SeverityCounts> auto& self, auto field) {
  field("CRITICAL", self.critical);
  field("HIGH", self.high);
  field("MEDIUM", self.medium);
  field("LOW", self.low);
  field("UNKNOWN", self.unknown);
}

struct SeverityTotals : SeverityCounts {
  static constexpr const char* about = "Images by their worst severity.";
  std::uint64_t clean = 0;
  std::uint64_t unjudged = 0;
};
void for_fields(Is<SeverityTotals> auto& self, auto field) {
  for_fields(as_base<SeverityCounts>(self), field);
  field("clean", self.clean);
  field("unjudged", self.unjudged);
}

struct VulnerableImage {
  static constexpr const char* about = "An image manifest in one repository.";
  std::string repository = {};
  std::string digest = {};
  std::string platform = {};
  std::vector<std::string> tags = {};
  std::uint64_t tag_count = 0;
  std::optional<std::string> pushed_at = {};
  std::optional<std::string> pulled_at = {};
  bool affected = false;
  SeverityCounts counts = {};
  std::uint64_t fixable = 0;
  std::string warning = {};
  std::optional<std::vector<std::string>> vulnerabilities = {};
};
void for_fields(Is<VulnerableImage> auto& self, auto field) {
  field("repository", self.repository);
  field("digest", self.digest);
  field("platform", self.platform);
  field("tags", self.tags, {"The newest 5, or 10,000 in an export, with those of its indexes."});
  field("tagCount", self.tag_count);
  field("pushedAt", self.pushed_at, {.format = FieldFormat::time});
  field("pulledAt", self.pulled_at, {.format = FieldFormat::time});
  field("affected", self.affected, {"If it is false then the image is unchecked."});
  field("counts", self.counts);
  field("fixable", self.fixable, {"The findings that have a fix."});
  field("warning", self.warning, {"Why the findings may be incomplete."});
  field.sparse("vulnerabilities", self.vulnerabilities,
               {"Only in an export. The identifiers that the filter asks for, the most severe first."});
}

struct VulnerableGroup {
  static constexpr const char* about = "A namespace or a repository.";
  std::string name = {};
  SeverityTotals totals = {};
  std::uint64_t repositories = 0;
  std::uint64_t affected = 0;
  std::uint64_t unchecked = 0;
};
void for_fields(Is<VulnerableGroup> auto& self, auto field) {
  field("name", self.name);
  field("totals", self.totals);
  field("repositories", self.repositories, {"Those with an affected image."});
  field("affected", self.affected);
  field("unchecked", self.unchecked);
}

struct VulnerabilityOverview {
  static constexpr const char* about =
      "The totals, and one page of the affected and unchecked images or of their groups, the worst first.";
  SeverityTotals totals = {};
  std::uint64_t namespaces = 0;
  std::uint64_t repositories = 0;
  std::uint64_t affected = 0;
  std::uint64_t unchecked = 0;
  std::string by = {};
  std::uint64_t rows = 0;
  std::vector<VulnerableGroup> groups = {};
  std::vector<VulnerableImage> images = {};
  bool truncated = false;
  bool index_behind = false;
};
void for_fields(Is<VulnerabilityOverview> auto& self, auto field) {
  field("totals", self.totals);
  field("namespaces", self.namespaces, {"Those with an affected image."});
  field("repositories", self.repositories, {"Those with an affected image."});
  field("affected", self.affected, {"The images with the findings that the filter asks for."});
  field("unchecked", self.unchecked, {"The other images that may have them but lack a full scan."});
  field("by", self.by, {.choices = finding_groupings});
  field("rows", self.rows, {"On all pages."});
  field("groups", self.groups);
  field("images", self.images);
  field("truncated", self.truncated, {"More rows follow this page."});
  field("indexBehind", self.index_behind, {"The search index of the node is behind, so images may be missing."});
}

struct VulnerabilityExport {
  static constexpr const char* about = "One page, in the order of repositories and digests.";
  std::vector<VulnerableImage> images = {};
  std::optional<std::string> next = {};
};
void for_fields(Is<VulnerabilityExport> auto& self, auto field) {
  field("images", self.images);
  field.sparse("next", self.next, {"Absent on the last page."});
}

}  // namespace hansa::answers
