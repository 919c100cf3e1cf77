// The answers about the vulnerabilities of many images (findings.h). See base/answer.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct VulnerableImage {
  std::string repository = {};
  std::string digest = {};
  std::string platform = {};
  std::vector<std::string> tags = {};
  std::uint64_t tag_count = 0;
  std::optional<std::string> pushed_at = {};
  std::optional<std::string> pulled_at = {};
  bool affected = false;
  std::map<std::string, std::uint64_t> counts = {};  // By to_string(Severity).
  std::uint64_t fixable = 0;
  std::string warning = {};
  std::optional<std::vector<std::string>> vulnerabilities = {};
};
void for_fields(Is<VulnerableImage> auto& self, auto field) {
  field("repository", self.repository);
  field("digest", self.digest);
  field("platform", self.platform);
  field("tags", self.tags);
  field("tagCount", self.tag_count);
  field("pushedAt", self.pushed_at);
  field("pulledAt", self.pulled_at);
  field("affected", self.affected);
  field("counts", self.counts);
  field("fixable", self.fixable);
  field("warning", self.warning);
  field.sparse("vulnerabilities", self.vulnerabilities);
}

struct VulnerableGroup {
  std::string name = {};
  std::map<std::string, std::uint64_t> totals = {};  // Images by their worst severity, or "clean" or "unjudged".
  std::uint64_t repositories = 0;
  std::uint64_t affected = 0;
  std::uint64_t unchecked = 0;
};
void for_fields(Is<VulnerableGroup> auto& self, auto field) {
  field("name", self.name);
  field("totals", self.totals);
  field("repositories", self.repositories);
  field("affected", self.affected);
  field("unchecked", self.unchecked);
}

// Operations: vulnerabilityOverview.
struct VulnerabilityOverview {
  std::map<std::string, std::uint64_t> totals = {};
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
  field("namespaces", self.namespaces);
  field("repositories", self.repositories);
  field("affected", self.affected);
  field("unchecked", self.unchecked);
  field("by", self.by);
  field("rows", self.rows);
  field("groups", self.groups);
  field("images", self.images);
  field("truncated", self.truncated);
  field("indexBehind", self.index_behind);
}

// Operations: exportVulnerabilities.
struct VulnerabilityExport {
  std::vector<VulnerableImage> images = {};
  std::optional<std::string> next = {};
};
void for_fields(Is<VulnerabilityExport> auto& self, auto field) {
  field("images", self.images);
  field.sparse("next", self.next);
}

}  // namespace hansa::answers
