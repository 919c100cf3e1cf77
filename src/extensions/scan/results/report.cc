#include "extensions/scan/results/report.h"

#include <simdjson.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <numeric>
#include <utility>

#include "base/json_fields.h"
#include "base/strings.h"

namespace hansa::scan {
namespace {

// A JSON value, or the error that stands for a missing one.
using Element = simdjson::simdjson_result<simdjson::dom::element>;

constexpr std::array<std::string_view, severity_count> severity_names = {"UNKNOWN", "LOW", "MEDIUM", "HIGH",
                                                                         "CRITICAL"};
constexpr std::int64_t trivy_schema = 2;

// Collects findings by id. The text of the first one is kept.
class FindingSet {
 public:
  void add(Finding finding) {
    const auto [known, is_new] = by_id_.try_emplace(finding.id);
    if (is_new) {
      known->second = std::move(finding);
      return;
    }
    known->second.severity = std::max(known->second.severity, finding.severity);
    std::ranges::move(finding.packages, std::back_inserter(known->second.packages));
  }

  Report report() && {
    Report report;
    for (auto& [id, finding] : by_id_) {
      std::ranges::sort(finding.packages);
      finding.packages.erase(std::ranges::unique(finding.packages).begin(), finding.packages.end());
      report.findings.push_back(std::move(finding));
    }
    return report;
  }

 private:
  std::map<std::string, Finding> by_id_;
};

std::string string_of(const Element& value) {
  std::string_view text;
  return value.get(text) == simdjson::SUCCESS ? std::string(text) : std::string();
}

// Calls `visit`, which returns a bool, for each item. Trivy omits an empty list or writes null for it. Returns false if
// the value is of another type or `visit` returns false.
template <class Visit>
bool for_each_item(const Element& list, Visit visit) {
  if (list.error() == simdjson::NO_SUCH_FIELD || list.is_null()) return true;
  simdjson::dom::array items;
  if (list.get(items) != simdjson::SUCCESS) return false;
  for (simdjson::dom::element item : items) {
    if (!visit(Element(std::move(item)))) return false;
  }
  return true;
}

std::string reference_of(const std::string& id, const Element& vulnerability) {
  std::string primary = string_of(vulnerability["PrimaryURL"]);
  if (id.starts_with("CVE-") && primary.contains("avd.aquasec.com/nvd/cve-")) {
    return "https://www.cve.org/CVERecord?id=" + id;
  }
  if (!primary.empty()) return primary;
  std::vector<std::string> urls;
  for_each_item(vulnerability["References"], [&urls](const Element& url) {
    urls.push_back(string_of(url));
    return true;
  });
  const auto nvd = std::ranges::find_if(urls, [](const std::string& url) { return url.contains("nvd.nist.gov"); });
  if (nvd != urls.end()) return *nvd;
  return urls.empty() ? std::string() : urls.front();
}

Finding trivy_finding(const Element& vulnerability) {
  Finding finding;
  finding.id = string_of(vulnerability["VulnerabilityID"]);
  finding.severity = parse_severity(string_of(vulnerability["Severity"])).value_or(Severity::unknown);
  finding.title = string_of(vulnerability["Title"]);
  finding.description = string_of(vulnerability["Description"]);
  finding.reference = reference_of(finding.id, vulnerability);
  finding.packages.push_back({.name = string_of(vulnerability["PkgName"]),
                              .path = string_of(vulnerability["PkgPath"]),
                              .installed_version = string_of(vulnerability["InstalledVersion"]),
                              .fixed_version = string_of(vulnerability["FixedVersion"])});
  return finding;
}

// trivy 0.70.0 only logs that it cannot judge a system, and its report then looks like that of a clean image. A system
// that it has judged has a result of the class "os-pkgs", even without findings.
std::string coverage_warning(const Element& root) {
  constexpr std::size_t max_name_bytes = 64;
  if (!root["Metadata"].is_object()) return {};
  const Element system = root["Metadata"]["OS"];
  const std::string family = string_of(system["Family"]);
  const std::string version = string_of(system["Name"]);
  std::string name = (family + " " + version).substr(0, max_name_bytes);
  std::ranges::replace_if(name, [](char c) { return c < ' ' || c > '~'; }, '?');
  bool has_result = false;
  bool has_system_result = false;
  for_each_item(root["Results"], [&](const Element& target) {
    has_result = true;
    has_system_result = has_system_result || string_of(target["Class"]) == "os-pkgs";
    return true;
  });
  if (family.empty()) return has_result ? "" : "trivy found neither a known system nor any package in it";
  if (family == "none") return "it has packages of a system that trivy cannot identify";
  const bool is_unreleased = family == "debian" && version.find_first_of("0123456789") != 0;
  if (!has_system_result || is_unreleased) return "trivy has no advisories for its system, " + name;
  bool ended = false;
  if (system["EOSL"].get(ended) != simdjson::SUCCESS || !ended) return {};
  return "its system, " + name + ", is past its end of life and gets no more advisories";
}

}  // namespace

std::string_view to_string(Severity severity) {
  return severity_names[static_cast<std::size_t>(severity)];
}

std::optional<Severity> parse_severity(std::string_view text) {
  for (std::size_t i = 0; i < severity_count; ++i) {
    if (strings::equal_ignoring_case(text, severity_names[i])) return static_cast<Severity>(i);
  }
  return std::nullopt;
}

bool Finding::fixable() const {
  return std::ranges::any_of(packages, [](const AffectedPackage& package) { return !package.fixed_version.empty(); });
}

std::uint32_t Counts::total() const {
  return std::reduce(all.begin(), all.end());
}

std::uint32_t Counts::total_fixable() const {
  return std::reduce(fixable.begin(), fixable.end());
}

std::optional<Severity> Counts::highest() const {
  for (std::size_t i = severity_count; i-- > 0;) {
    if (all[i] > 0) return static_cast<Severity>(i);
  }
  return std::nullopt;
}

Counts count_findings(const Report& report) {
  Counts counts;
  for (const Finding& finding : report.findings) {
    const auto index = static_cast<std::size_t>(finding.severity);
    ++counts.all[index];
    if (finding.fixable()) ++counts.fixable[index];
  }
  return counts;
}

Report merge_reports(const std::vector<const Report*>& reports) {
  FindingSet all;
  for (const Report* report : reports) {
    for (const Finding& finding : report->findings) all.add(finding);
  }
  return std::move(all).report();
}

void for_fields(Is<AffectedPackage> auto& package, auto field) {
  field("name", package.name);
  field("path", package.path);
  field("installed", package.installed_version);
  field("fixed", package.fixed_version);
}

// Only for writing. Reports are large, so simdjson reads them.
void for_fields(Is<Finding> auto& finding, auto field) {
  field("id", finding.id);
  field("title", finding.title);
  field("description", finding.description);
  field("reference", finding.reference);
  field("packages", finding.packages);
  const std::string severity(to_string(finding.severity));
  field("severity", severity);
}

std::string encode_report(const Report& report) {
  return format_json({{"findings", json_of(report.findings)}});
}

Result<Report> decode_report(std::string_view stored) {
  simdjson::dom::parser parser;
  const simdjson::padded_string padded(stored);
  const Element findings = parser.parse(padded)["findings"];
  FindingSet all;
  const auto read_finding = [&all](const Element& item) {
    Finding finding{.id = string_of(item["id"]),
                    .severity = parse_severity(string_of(item["severity"])).value_or(Severity::unknown),
                    .title = string_of(item["title"]),
                    .description = string_of(item["description"]),
                    .reference = string_of(item["reference"]),
                    .packages = {}};
    const bool listed = for_each_item(item["packages"], [&finding](const Element& package) {
      finding.packages.push_back({.name = string_of(package["name"]),
                                  .path = string_of(package["path"]),
                                  .installed_version = string_of(package["installed"]),
                                  .fixed_version = string_of(package["fixed"])});
      return true;
    });
    all.add(std::move(finding));
    return listed;
  };
  if (!findings.is_array() || !for_each_item(findings, read_finding)) {
    return make_error(ErrorCode::corrupt, "the stored scan report cannot be read");
  }
  return std::move(all).report();
}

Result<Report> parse_trivy_report(std::string_view output) {
  simdjson::dom::parser parser;
  const simdjson::padded_string padded(output);
  const Element root = parser.parse(padded);
  std::int64_t schema = 0;
  if (root["SchemaVersion"].get(schema) != simdjson::SUCCESS || schema != trivy_schema) {
    return make_error(ErrorCode::invalid, "the output of trivy is not a JSON report with SchemaVersion 2");
  }
  FindingSet all;
  const auto read_vulnerability = [&all](const Element& vulnerability) {
    Finding finding = trivy_finding(vulnerability);
    if (finding.id.empty()) return false;
    all.add(std::move(finding));
    return true;
  };
  const auto read_target = [&](const Element& target) {
    return for_each_item(target["Vulnerabilities"], read_vulnerability);
  };
  if (!for_each_item(root["Results"], read_target)) {
    return make_error(ErrorCode::invalid, "the report of trivy has a malformed list of vulnerabilities");
  }
  Report report = std::move(all).report();
  report.warning = coverage_warning(root);
  return report;
}

}  // namespace hansa::scan
