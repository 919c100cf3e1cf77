// The queries of QueryRunner that findings.h describes. They count from the states of manifests in the index, and read
// the catalog only for the images on a page.

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "extensions/scan/results/status.h"
#include "extensions/search/index_writer.h"
#include "extensions/search/query_runner.h"
#include "extensions/search/scan_table.h"
#include "extensions/search/selection.h"

namespace hansa::search {
namespace {

std::string_view first_component(std::string_view repository) {
  return repository.substr(0, repository.find('/'));
}

bool selects_repository(const FindingFilter& filter, const std::string& name) {
  return (filter.name_space.empty() || first_component(name) == filter.name_space) &&
         (filter.repository.empty() || name == filter.repository) && contains_ignoring_case(name, filter.text);
}

// `reports` are those of FindingFilter::id. The result is never Exposure::not_indexed.
Exposure exposure_to(const FindingFilter& filter, const ReportMatches& reports, const ScanEntry& scan) {
  if (scan.danger == danger_of_artifact) return Exposure::no_image;
  const auto worst = worst_severity_of(scan.danger);
  if (!worst || *worst < filter.severity.value_or(scan::Severity::unknown)) {
    return scan.has_result() && !scan.incomplete ? Exposure::unaffected : Exposure::not_scanned;
  }
  const Exposure exposure = filter.id.empty() ? Exposure::affected : exposure_of(scan, reports);
  return exposure == Exposure::not_indexed ? Exposure::not_scanned : exposure;
}

bool is_listed_exposure(Exposure exposure) {
  return exposure == Exposure::affected || exposure == Exposure::not_scanned;
}

// `tally` is that of one repository.
void count_image(Tally& tally, const ScanEntry& scan, Exposure exposure) {
  if (exposure == Exposure::no_image) return;
  const auto worst = worst_severity_of(scan.danger);
  ++(worst ? tally.by_worst[std::to_underlying(*worst)] : scan.danger == 0 ? tally.clean : tally.unjudged);
  if (exposure == Exposure::not_scanned) ++tally.unchecked;
  if (exposure != Exposure::affected) return;
  ++tally.affected;
  tally.repositories = 1;
}

void add_tally(Tally& sum, const Tally& part) {
  std::ranges::transform(sum.by_worst, part.by_worst, sum.by_worst.begin(), std::plus());
  sum.clean += part.clean;
  sum.unjudged += part.unjudged;
  sum.affected += part.affected;
  sum.unchecked += part.unchecked;
  sum.repositories += part.repositories;
}

// Orders groups by their critical images, then by the high ones, and so on; for one vulnerability, by its images.
auto urgency_of(const Tally& tally, const FindingFilter& filter) {
  decltype(tally.by_worst) worst_first{};
  if (filter.id.empty()) std::ranges::reverse_copy(tally.by_worst, worst_first.begin());
  return std::tuple(tally.affected > 0, worst_first, tally.affected, tally.unchecked);
}

// An image that is listed.
struct ImageCandidate {
  const RepositoryEntry* repository = nullptr;
  ManifestState state;
  bool affected = false;
  std::size_t position = 0;  // In the order of repositories and digests, which is the same on all nodes.
};

bool is_worse_image(const ImageCandidate& a, const ImageCandidate& b) {
  return std::tie(b.affected, b.state.scan.danger, b.state.scan.built, a.position) <
         std::tie(a.affected, a.state.scan.danger, a.state.scan.built, b.position);
}

// Sorts only as far as the page needs.
template <class Item>
std::span<Item> sorted_page(std::vector<Item>& items, const OverviewQuery& query, auto precedes) {
  const std::size_t first = std::min(query.offset, items.size());
  const std::size_t count = std::min({query.limit, max_overview_rows, items.size() - first});
  std::ranges::partial_sort(items, items.begin() + static_cast<std::ptrdiff_t>(first + count), precedes);
  return std::span(items).subspan(first, count);
}

// ListedImageReader describes the images of a page. The caller has checked the permission.
class ListedImageReader {
 public:
  ListedImageReader(meta::sqlite::Connection& connection, catalog::Catalog& catalog, Budget& budget)
      : sql_(connection), catalog_(catalog), budget_(budget) {}

  Result<ListedImage> read(const ImageCandidate& candidate, std::size_t max_tags) {
    HANSA_TRY(const ManifestRow row, RowReader(sql_.connection()).manifest(candidate.state.id));
    const Platform& platform = row.outline.platform;
    ListedImage image;
    image.repository = candidate.repository->name;
    image.digest = row.digest;
    if (!platform.empty()) image.platform = platform.os + "/" + platform.arch;
    image.pushed = to_timestamp(row.push.time);
    image.pulled = to_timestamp(candidate.state.pulls.last);
    image.affected = candidate.affected;
    HANSA_RETURN_IF_ERROR(add_tags(image, row.id, max_tags));
    HANSA_TRY(const auto name, oci::RepositoryName::parse(image.repository));
    HANSA_TRY(const auto digest, oci::Digest::parse(image.digest));
    HANSA_TRY(const scan::Status status, from_catalog(catalog_.read(scan::read_status, name, digest)));
    image.counts = status.counts;
    image.warning = status.state == scan::State::scanned ? status.warning : status.reason;
    if (!image.affected && image.warning.empty()) image.warning = unread_report;
    HANSA_RETURN_IF_ERROR(budget_.spend(sizeof image + image.warning.size()));
    return image;
  }

  Result<void> add_ids(ListedImage& image, Fingerprint report, const FindingFilter& filter) {
    if (!image.affected) return {};
    ReportRows reports(sql_.connection());
    const auto least = filter.severity.value_or(scan::Severity::unknown);
    HANSA_TRY(auto ids, filter.id.empty() ? reports.ids_of(report, least, names_) : reports.spelling_of(filter.id));
    if (!ids) image.warning = unread_report;
    image.ids = std::move(ids).value_or(std::vector<std::string>());
    return {};
  }

 private:
  static constexpr const char* unread_report = "this node has not read the report of the scan yet";

  Result<void> add_tags(ListedImage& image, ManifestId id, std::size_t max_tags) {
    const std::string key = manifest_key(image.repository, image.digest);
    const std::string from =
        " FROM image INDEXED BY image_manifest WHERE manifest IN (SELECT ?1 UNION SELECT root FROM reach WHERE "
        "child=?2)";
    HANSA_TRY(image.tags, sql_.texts("SELECT name" + from + " ORDER BY tagged DESC, name LIMIT ?3", id, key, max_tags));
    image.tag_count = image.tags.size();
    if (image.tags.size() < max_tags) return {};
    HANSA_TRY(const auto count, sql_.number("SELECT count(*)" + from, id, key));
    image.tag_count = static_cast<std::uint64_t>(count.value_or(0));
    return {};
  }

  Sql sql_;
  catalog::Catalog& catalog_;
  Budget& budget_;
  ReportRows::IdCache names_;
};

std::size_t listed_bytes(const ListedImage& image) {
  std::size_t bytes = 0;
  for (const std::string& tag : image.tags) bytes += tag.size();
  for (const std::string& id : image.ids) bytes += id.size();
  return bytes;
}

}  // namespace

Result<std::vector<const RepositoryEntry*>> QueryRunner::repositories_for(const FindingFilter& filter) {
  HANSA_RETURN_IF_ERROR(check_texts({filter.name_space, filter.repository, filter.text, filter.id}));
  ReadSet read_set = readable();
  std::vector<const RepositoryEntry*> found;
  for (const auto& chunk : table_.chunks()) {
    chunk->for_each([&](const RepositoryEntry& entry) {
      if (selects_repository(filter, entry.name) && read_set.contains(entry)) found.push_back(&entry);
    });
  }
  HANSA_RETURN_IF_ERROR(read_set.finish());
  return found;
}

Result<Overview> QueryRunner::overview(const OverviewQuery& query) {
  const FindingFilter& filter = query.filter;
  HANSA_TRY(const auto repositories, repositories_for(filter));
  HANSA_TRY(const auto reports, filter.id.empty() ? ReportMatches() : reports_.find(filter.id, budget_));
  Overview overview;
  std::map<std::string_view, Tally> namespaces;
  std::vector<FindingGroup> groups;
  std::vector<ImageCandidate> images;
  for (const RepositoryEntry* repository : repositories) {
    Tally tally;
    const auto count = [&](std::string_view, const ManifestState& state) {
      const Exposure exposure = exposure_to(filter, reports, state.scan);
      count_image(tally, state.scan, exposure);
      if (query.by == Grouping::image && is_listed_exposure(exposure)) {
        images.push_back({repository, state, exposure == Exposure::affected, images.size()});
      }
      return budget_.spend();
    };
    HANSA_RETURN_IF_ERROR(query.by == Grouping::image ? summary_.for_each_state_by_digest(repository->name, {}, count)
                                                      : summary_.for_each_state(repository->name, count));
    add_tally(namespaces[first_component(repository->name)], tally);
    if (query.by == Grouping::repository) groups.push_back({repository->name, tally});
  }
  for (const auto& [name, tally] : namespaces) {
    add_tally(overview.tally, tally);
    if (tally.affected > 0) ++overview.namespaces;
    if (query.by == Grouping::name_space) groups.push_back({std::string(name), tally});
  }
  std::erase_if(groups, [](const FindingGroup& group) { return group.tally.affected + group.tally.unchecked == 0; });
  overview.rows = groups.size() + images.size();

  const auto page = sorted_page(groups, query, [&filter](const FindingGroup& a, const FindingGroup& b) {
    const auto order = urgency_of(b.tally, filter) <=> urgency_of(a.tally, filter);
    return order != 0 ? order < 0 : a.name < b.name;
  });
  overview.groups.assign(page.begin(), page.end());
  ListedImageReader reader(connection_, catalog_, budget_);
  for (const ImageCandidate& candidate : sorted_page(images, query, is_worse_image)) {
    HANSA_TRY(ListedImage image, reader.read(candidate, max_overview_tags));
    overview.images.push_back(std::move(image));
  }
  return overview;
}

Result<ExportPage> QueryRunner::export_page(const ExportQuery& query) {
  const FindingFilter& filter = query.filter;
  HANSA_TRY(const auto repositories, repositories_for(filter));
  HANSA_TRY(const auto reports, filter.id.empty() ? ReportMatches() : reports_.find(filter.id, budget_));
  const std::string_view after = query.after;  // REPOSITORY@DIGEST
  const std::string_view last_repository = after.substr(0, after.find('@'));
  const std::string_view last_digest = after.substr(std::min(after.size(), last_repository.size() + 1));
  const std::size_t limit = std::clamp<std::size_t>(query.limit, 1, max_export_page_images);
  std::vector<ImageCandidate> images;  // One more than the limit shows that there is another page.
  for (const RepositoryEntry* repository : repositories) {
    if (repository->name < last_repository) continue;
    const auto collect = [&](std::string_view, const ManifestState& state) {
      const Exposure exposure = exposure_to(filter, reports, state.scan);
      if (is_listed_exposure(exposure)) images.push_back({repository, state, exposure == Exposure::affected});
      return budget_.spend();
    };
    const auto is_full = [&] { return images.size() > limit; };
    const std::string_view start = repository->name == last_repository ? last_digest : "";
    HANSA_RETURN_IF_ERROR(summary_.for_each_state_by_digest(repository->name, start, collect, is_full));
    if (is_full()) break;
  }
  ExportPage page;
  ListedImageReader reader(connection_, catalog_, budget_);
  std::size_t bytes = 0;
  for (const ImageCandidate& candidate : images) {
    if (page.images.size() == limit || bytes >= max_export_page_bytes) {
      page.next = page.images.back().repository + "@" + page.images.back().digest;
      break;
    }
    HANSA_TRY(ListedImage image, reader.read(candidate, max_exported_tags));
    HANSA_RETURN_IF_ERROR(reader.add_ids(image, candidate.state.scan.report, filter));
    bytes += listed_bytes(image);
    page.images.push_back(std::move(image));
  }
  return page;
}

}  // namespace hansa::search
