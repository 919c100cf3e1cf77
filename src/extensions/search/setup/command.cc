// `hansa scan findings` lists or exports the vulnerable images that the caller may read.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/strings.h"
#include "extensions/search/api/operations.h"
#include "extensions/search/setup/commands.h"

namespace hansa::cli {
namespace {

constexpr const char* findings_help =
    R"(It covers the repositories that you may read. Each platform counts as one image, with or without a tag.
An image is unchecked if it may be affected but lacks a full scan. See docs/how-to/find-vulnerable-images.md.

Examples:
  hansa scan findings --severity critical
  hansa scan findings --id CVE-2024-3094 --by repository
  hansa scan findings --namespace payments --export csv > payments.csv)";

constexpr std::array<const char*, 5> severities_worst_first = {"CRITICAL", "HIGH", "MEDIUM", "LOW", "UNKNOWN"};

void append_severity_cells(std::vector<std::string>& row, const answers::SeverityCounts& counts) {
  for (const std::uint64_t count : {counts.critical, counts.high, counts.medium, counts.low, counts.unknown}) {
    row.push_back(std::to_string(count));
  }
}

Rows finding_group_rows(const answers::VulnerabilityOverview& overview, bool with_severities) {
  const bool of_namespaces = overview.by == "namespace";
  Rows rows = {{of_namespaces ? "NAMESPACE" : "REPOSITORY", "AFFECTED IMAGES", "UNCHECKED"}};
  if (of_namespaces) rows[0].insert(rows[0].begin() + 1, "REPOSITORIES");
  if (with_severities) rows[0].insert(rows[0].end(), severities_worst_first.begin(), severities_worst_first.end());
  for (const answers::VulnerableGroup& group : overview.groups) {
    rows.push_back({group.name, std::to_string(group.affected), std::to_string(group.unchecked)});
    if (of_namespaces) rows.back().insert(rows.back().begin() + 1, std::to_string(group.repositories));
    if (with_severities) append_severity_cells(rows.back(), group.totals);
  }
  return rows;
}

Rows finding_image_rows(const answers::VulnerabilityOverview& overview) {
  Rows rows = {{"IMAGE", "CRITICAL", "HIGH", "MEDIUM", "LOW", "UNKNOWN", "FIXABLE", "TAGS"}};
  for (const answers::VulnerableImage& image : overview.images) {
    std::vector<std::string> row = {image.repository + "@" + image.digest};
    append_severity_cells(row, image.counts);
    row.push_back(std::to_string(image.fixable));
    std::string tags = image.tags.empty() ? "-" : strings::join(image.tags, " ");
    if (image.tag_count > image.tags.size()) tags += fmt::format(" and {} more", image.tag_count - image.tags.size());
    if (!image.warning.empty()) tags += fmt::format(" ({}{})", image.affected ? "" : "unchecked: ", image.warning);
    row.push_back(std::move(tags));
    rows.push_back(std::move(row));
  }
  return rows;
}

void print_findings(bool with_severities, const answers::VulnerabilityOverview& overview) {
  if (overview.rows > 0) {
    print_line(format_rows(overview.by == "image" ? finding_image_rows(overview)
                                                  : finding_group_rows(overview, with_severities)));
  }
  print_line(fmt::format("affected images: {}, repositories: {}, namespaces: {}; unchecked images: {}",
                         overview.affected, overview.repositories, overview.namespaces, overview.unchecked));
  if (overview.truncated) {
    print_note(fmt::format("these are the worst {} of {} rows; --export lists all images",
                           overview.groups.size() + overview.images.size(), overview.rows));
  }
  if (overview.index_behind) print_note("the search index of this node is behind, so images may be missing");
}

bool starts_like_formula(std::string_view text) {
  constexpr std::array<std::string_view, 8> signs = {"=", "+", "-", "@", "\uff1d", "\uff0b", "\uff0d", "\uff20"};
  text.remove_prefix(std::min(text.find_first_not_of(" \n\""), text.size()));
  return std::ranges::any_of(signs, [text](std::string_view sign) { return text.starts_with(sign); });
}

// Quotes the fields (RFC 4180). An image chooses its platform, and a spreadsheet runs a cell that starts like a
// formula, so such text gets an apostrophe. So does text after a character that may be taken for a separator.
std::string csv_line(const std::vector<std::string>& fields) {
  std::string line;
  for (const std::string& field : fields) {
    const std::string text = printable(field);  // Of the control characters, only the newline remains.
    line += line.empty() ? "\"" : ",\"";
    for (std::size_t i = 0; i < text.size(); ++i) {
      const bool may_start_cell = i == 0 || std::string_view(";,\n").contains(text[i - 1]);
      if (may_start_cell && starts_like_formula(std::string_view(text).substr(i))) line += '\'';
      line.append(text[i] == '"' ? 2 : 1, text[i]);
    }
    line += '"';
  }
  return line;
}

// The web UI writes the same columns (ui/src/model/findings.ts).
std::string exported_csv_head() {
  return csv_line({"Namespace", "Repository", "Digest", "Platform", "Tags", "Tag count", "Pushed", "Last pulled",
                   "Status", "Critical", "High", "Medium", "Low", "Unknown", "Fixable", "Warning", "Vulnerabilities"});
}

std::string exported_csv_line(const answers::VulnerableImage& image) {
  std::vector<std::string> row = {image.repository.substr(0, image.repository.find('/')),
                                  image.repository,
                                  image.digest,
                                  image.platform,
                                  strings::join(image.tags, " "),
                                  std::to_string(image.tag_count),
                                  image.pushed_at.value_or(""),
                                  image.pulled_at.value_or(""),
                                  image.affected ? "affected" : "unchecked"};
  append_severity_cells(row, image.counts);
  row.insert(row.end(), {std::to_string(image.fixable), image.warning,
                         strings::join(image.vulnerabilities.value_or(std::vector<std::string>()), " ")});
  return csv_line(row);
}

// Prints each page as it arrives, so that memory does not grow with the registry.
Result<void> export_findings(Call& call) {
  const bool as_csv = call.text("--export") == "csv";
  bool begun = false;
  std::string previous;  // An object of the JSON list, which gets a comma if another one follows.
  const auto print_page = [&](const Json& page) {
    if (!std::exchange(begun, true)) print_line(as_csv ? exported_csv_head() : R"({"images":[)");
    for (const Json& image : json_member(page, json_name(&answers::VulnerabilityExport::images))) {
      if (as_csv) {
        // A newline is within the quotes of its field.
        print_line(lines_of(exported_csv_line(read_answer<answers::VulnerableImage>(image))));
        continue;
      }
      if (!previous.empty()) print_line(previous + ",");
      previous = format_json(image);
    }
    return true;
  };
  HANSA_TRY(const auto selection, call.request<requests::FindingExport>());
  auto done = call.for_each_page(request_for(operations::export_vulnerabilities, selection), print_page);
  if (!done) return begun ? std::move(done).error().with_context("the export is incomplete") : std::move(done).error();
  if (!as_csv) print_line(previous + "]}");
  return {};
}

Result<void> show_findings(Call& call) {
  if (call.json() && call.text("--export") == "csv") {
    return make_error(ErrorCode::invalid, "--json does not go with --export csv; use --export json");
  }
  auto done = call.has("--export") ? export_findings(call)
                                   : call.perform(operations::vulnerability_overview,
                                                  std::bind_front(print_findings, !call.has("--id")));
  // A missing file or server has the same code, but no status.
  if (done || done.error().code != ErrorCode::not_found) return done;
  if (!done.error().details || !done.error().details->contains("status")) return done;
  return make_error(ErrorCode::wrong_state,
                    "the registry does not scan; add extensions.search.cve to its configuration");
}

}  // namespace

void add_findings_command(Commands& commands) {
  commands.find("scan")
      .verb("findings", "List or export the vulnerable images by namespace and repository",
            {text_option("--namespace", "NAME", "Only the repositories of this namespace")
                 .field(&requests::FindingSelection::name_space),
             text_option("--repository", "NAME", "Only this repository").field(&requests::FindingSelection::repository),
             text_option("--severity", "LEVEL", "Only images with a finding of at least this severity")
                 .choices({"critical", "high", "medium", "low", "unknown"})
                 .field(&requests::FindingSelection::severity),
             text_option("--id", "ID", "Only images with this vulnerability, such as CVE-2024-3094")
                 .field(&requests::FindingSelection::id),
             text_option("--by", "ROW", "The grouping; by default, the level below --namespace or --repository")
                 .choices({"namespace", "repository", "image"})
                 .field(&requests::FindingOverview::by),
             number_option("--limit", "The maximum number of rows (default 50)")
                 .range(1, search::max_overview_rows)
                 .field(&requests::FindingOverview::limit),
             text_option("--export", "FORMAT", "Print all images with their tags and vulnerabilities")
                 .choices({"csv", "json"})
                 .excludes("--by")
                 .excludes("--limit")})
      .details(findings_help)
      .anywhere(show_findings);
}

}  // namespace hansa::cli
