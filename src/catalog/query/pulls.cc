#include "catalog/query/pulls.h"

#include <functional>
#include <string>

namespace hansa::catalog {
namespace {

Result<void> for_each_pull_record(Snapshot& view, std::string_view prefix,
                                  const std::function<Result<void>(std::string_view value)>& visit) {
  constexpr std::size_t rows_per_read = 64;
  for (std::string after;;) {
    HANSA_TRY(const auto rows, view.range(prefix, after, rows_per_read));
    for (const meta::KeyValue& row : rows) HANSA_RETURN_IF_ERROR(visit(row.value));
    if (rows.size() < rows_per_read) return {};
    after = rows.back().key;
  }
}

Result<PullCounts> with_unfolded_pulls(Snapshot& view, const oci::RepositoryName& name, PullCounts pulls) {
  const auto add_batch = [&](std::string_view value) -> Result<void> {
    // A collection asks for each repository in turn, and must not decode all batches each time.
    if (!value.contains(name.text())) return {};
    HANSA_TRY(const PullBatchRecord batch, decode<PullBatchRecord>(value));
    const auto found = batch.repositories.find(name.text());
    if (found != batch.repositories.end()) merge_pulls(pulls, found->second);
    return {};
  };
  HANSA_RETURN_IF_ERROR(for_each_pull_record(view, "pulls/", add_batch));
  return pulls;
}

}  // namespace

Result<PullCounts> folded_pulls(Snapshot& view, const oci::RepositoryName& name) {
  PullCounts pulls;
  HANSA_TRY(const auto stats, view.stats(name));
  if (stats) merge_pulls(pulls, stats->record.entries);
  const auto add_page = [&pulls](std::string_view value) -> Result<void> {
    HANSA_TRY(const PullPageRecord page, decode<PullPageRecord>(value));
    merge_pulls(pulls, page.entries);
    return {};
  };
  HANSA_RETURN_IF_ERROR(for_each_pull_record(view, pull_pages_of(name), add_page));
  return pulls;
}

Result<PullCounts> committed_pulls(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(PullCounts pulls, folded_pulls(view, name));
  return with_unfolded_pulls(view, name, std::move(pulls));
}

Result<PullCount> committed_pulls_of(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest) {
  const std::string id = pull_id(digest.text());
  HANSA_TRY(PullCounts pulls, with_unfolded_pulls(view, name, {}));
  HANSA_TRY(const auto stats, view.stats(name));
  if (stats) merge_pulls(pulls, stats->record.entries);
  HANSA_TRY(const auto rows, view.range(pull_pages_of(name), pull_pages_of(name) + id, 1));
  if (!rows.empty()) {
    HANSA_TRY(const PullPageRecord page, decode<PullPageRecord>(rows.front().value));
    merge_pulls(pulls, page.entries);
  }
  return pulls[id];
}

}  // namespace hansa::catalog
