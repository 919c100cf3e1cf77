#include "extensions/search/findings.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "extensions/search/selection.h"

namespace hansa::search {
namespace {

bool mentions(const scan::Finding& finding, std::string_view text) {
  const auto has = [text](std::string_view field) { return contains_ignoring_case(field, text); };
  const auto package_has = [&has](const scan::AffectedPackage& package) {
    return has(package.name) || has(package.installed_version) ||
           has(package.path.empty() ? not_specified : package.path) ||
           has(package.fixed_version.empty() ? not_specified : package.fixed_version);
  };
  return has(finding.id) || has(finding.title) || has(to_string(finding.severity)) || has(finding.reference) ||
         has(finding.description) || std::ranges::any_of(finding.packages, package_has);
}

bool accepts_finding(const FindingQuery& query, const scan::Finding& finding) {
  if (query.severity && finding.severity != *query.severity) return false;
  if (!query.excluded.empty() && mentions(finding, query.excluded)) return false;
  return query.text.empty() || mentions(finding, query.text);
}

std::size_t memory_of(const scan::Finding& finding) {
  std::size_t bytes = sizeof finding + finding.title.size() + finding.description.size() + finding.reference.size();
  for (const scan::AffectedPackage& package : finding.packages) {
    bytes += sizeof package + package.name.size() + package.path.size() + package.installed_version.size() +
             package.fixed_version.size();
  }
  return bytes;
}

}  // namespace

Result<Findings> select_findings(const scan::Report& report, const scan::Report& known, const FindingQuery& query,
                                 Budget& budget) {
  Findings found;
  std::vector<const scan::Finding*> matches;
  for (const scan::Finding& finding : report.findings) {
    HANSA_CHECK(budget.spend());
    if (std::ranges::binary_search(known.findings, finding.id, {}, &scan::Finding::id)) continue;
    const auto severity = static_cast<std::size_t>(finding.severity);
    ++found.unfiltered.all[severity];
    if (!accepts_finding(query, finding)) continue;
    ++found.matching.all[severity];
    matches.push_back(&finding);
  }
  found.total = matches.size();
  // A report is sorted by id.
  if (query.page.sort == Sort::name_descending) std::ranges::reverse(matches);
  if (query.page.sort == Sort::severity) {
    std::ranges::sort(matches, [](const scan::Finding* a, const scan::Finding* b) {
      return std::tie(b->severity, a->id) < std::tie(a->severity, b->id);
    });
  }
  const std::size_t first = std::min(query.page.offset, matches.size());
  const std::size_t count = std::min(query.page.limit.value_or(matches.size()), matches.size() - first);
  for (const scan::Finding* finding : std::span(matches).subspan(first, count)) {
    HANSA_CHECK(budget.spend(memory_of(*finding)));
    found.items.push_back(*finding);
  }
  return found;
}

}  // namespace hansa::search
