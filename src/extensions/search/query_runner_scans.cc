// The queries of QueryRunner that concern vulnerabilities.
#include <cstddef>
#include <string>
#include <utility>

#include "base/assert.h"
#include "extensions/search/index_writer.h"
#include "extensions/search/query_runner.h"
#include "extensions/search/scan_reader.h"
#include "extensions/search/scan_table.h"

namespace hansa::search {
namespace {

// A few reports are unread whenever scans have just ended. With more, a list would be too incomplete to be shown by a
// client that does not know AffectedImages::unchecked.
constexpr std::size_t max_unindexed_manifests = max_step_keys;

}  // namespace

Result<void> QueryRunner::add_scans(Image& image, const Detail& detail) {
  if (scans_ == nullptr || !detail.scans) return {};
  return ScanReader(*scans_, reports_, budget_).add_scans(image);
}

Result<std::vector<scan::Content>> QueryRunner::reports(const ManifestName& name) {
  HANSA_ASSERT(scans_ != nullptr, "scanning is off");
  HANSA_TRY(const Image found, image(name.repository, name.digest, {}));
  return ScanReader(*scans_, reports_, budget_).reports_of(found.repository, found.digest);
}

Result<AffectedImages> QueryRunner::affected(const AffectedQuery& query) {
  HANSA_CHECK(check_texts({query.id}));
  HANSA_CHECK(check_filter(query.images.filter));
  const RepositoryEntry* only = nullptr;
  if (query.fixed) {
    HANSA_TRY(only, find_readable(query.images.repository));
  }
  HANSA_TRY(const ReportMatches reports, reports_.find(query.id, budget_));
  ManifestSet listed;
  if (only != nullptr) add_fixed(*only, reports, listed);
  ManifestSet listed_or_unchecked = listed;
  std::size_t unindexed = 0;
  ReadSet read_set = readable();
  const auto classify = [&](const RepositoryEntry& repository) {
    for (std::size_t i = 0; i < repository.scans.size(); ++i) {
      const Exposure exposure = exposure_of(repository.scans[i], reports);
      const bool is_listed = exposure == Exposure::affected && !query.fixed;
      if (is_listed) listed.insert(repository.leaves[i].id);
      if (is_listed || exposure == Exposure::not_scanned || exposure == Exposure::not_indexed) {
        listed_or_unchecked.insert(repository.leaves[i].id);
      }
      if (exposure == Exposure::not_indexed && read_set.contains(repository)) ++unindexed;
    }
  };
  if (only != nullptr) {
    classify(*only);
  } else {
    table_.for_each(classify);
  }
  ImageQuery counting = query.images;
  counting.page = {.limit = 0};
  HANSA_TRY(const auto candidates, select_images(table_, read_set, counting, &listed_or_unchecked));
  if (unindexed > max_unindexed_manifests) {
    return make_error(ErrorCode::unavailable, "this node has not read all scan reports yet; try again soon");
  }
  HANSA_TRY(auto page, read_images(query.images, &listed));
  const std::uint64_t unchecked = candidates.total - page.total;
  return AffectedImages{.page = std::move(page), .unchecked = unchecked};
}

}  // namespace hansa::search
