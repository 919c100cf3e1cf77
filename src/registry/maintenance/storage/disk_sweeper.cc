#include "registry/maintenance/storage/disk_sweeper.h"

#include <algorithm>
#include <optional>

#include "base/io/wait.h"
#include "catalog/records/backup_records.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t blob_page = 500;  // Files that are listed at a time.

// A running backup may have read the metadata while the blob was still referenced.
Result<bool> is_file_needed(catalog::Snapshot& view, const oci::Digest& digest) {
  HANSA_TRY(const bool referenced, view.is_referenced(digest));
  if (referenced) return true;
  return catalog::backup_is_running(view);
}

}  // namespace

io::Task<Result<void>> DiskSweeper::sweep(Cycle) {
  auto check = [this] { return !deps_.may_sweep || deps_.may_sweep(); };
  const bool may_sweep = co_await io::blocking(io::Pool::maintenance, std::move(check));
  if (!may_sweep) {
    deps_.log.warn(
        "skipped removing blob files because the metadata store has an alarm or the data directory was replaced while "
        "in use");
    co_return {};
  }
  // Empty the trash first, so that this happens even if the sweep fails.
  HANSA_CO_TRY(const auto removed, co_await deps_.blobs.empty_trash());
  if (removed > 0) deps_.log.info("deleted previously swept blob files from the trash", {{"count", removed}});
  std::optional<oci::Digest> after;
  io::TaskContext& context = co_await io::current_context();
  while (true) {
    HANSA_CO_TRY(const auto page, co_await deps_.blobs.list(after, blob_page));
    for (std::size_t at = 0; at < page.size(); at += blob_page) {
      const auto begin = page.begin() + static_cast<std::ptrdiff_t>(at);
      const auto count = static_cast<std::ptrdiff_t>(std::min(blob_page, page.size() - at));
      HANSA_CO_RETURN_IF_ERROR(co_await sweep_page({begin, begin + count}));
      if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "garbage collection was cancelled");
    }
    if (page.size() < blob_page) break;
    after = page.back().digest;
  }
  co_return {};
}

io::Task<Result<void>> DiskSweeper::sweep_page(std::vector<blob::StoredBlob> page) {
  // Each blob is checked twice: cheaply here, and again by the store while it holds the digest's lock.
  auto query = [this, &page]() -> Result<std::vector<oci::Digest>> {
    // Ask again after listing, because the files may belong to a disk that was mounted in the meantime.
    if (deps_.may_sweep && !deps_.may_sweep()) return std::vector<oci::Digest>{};
    return find_unreferenced(page);
  };
  HANSA_CO_TRY(const auto candidates, co_await io::blocking(io::Pool::metadata, std::move(query)));
  if (candidates.empty()) co_return {};
  std::function<bool(const oci::Digest&)> still_unreferenced = [this](const oci::Digest& digest) {
    auto view = deps_.catalog.snapshot();
    if (!view) return false;
    const auto needed = is_file_needed(*view, digest);
    return needed && !*needed;
  };
  HANSA_CO_TRY(const std::size_t swept, co_await deps_.blobs.sweep(candidates, std::move(still_unreferenced)));
  swept_blobs_ += swept;
  co_return {};
}

// Returns the blobs of `page` that no record references.
Result<std::vector<oci::Digest>> DiskSweeper::find_unreferenced(const std::vector<blob::StoredBlob>& page) {
  HANSA_TRY(auto view, deps_.catalog.snapshot());
  std::vector<oci::Digest> unreferenced;
  for (const auto& entry : page) {
    HANSA_TRY(const bool needed, is_file_needed(view, entry.digest));
    if (!needed) unreferenced.push_back(entry.digest);
  }
  return unreferenced;
}

}  // namespace hansa::maintenance
