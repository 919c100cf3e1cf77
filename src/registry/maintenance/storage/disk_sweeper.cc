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
    postponed_.add_all();
    co_return {};
  }
  // Empty the trash first, so that this happens even if the sweep fails.
  HANSA_CO_TRY(const auto removed, co_await deps_.blobs.empty_trash());
  if (removed > 0) deps_.log.info("deleted previously swept blob files from the trash", {{"count", removed}});
  const auto candidates = take_candidates();
  auto work = candidates ? sweep_blobs({candidates->begin(), candidates->end()}) : sweep_all_files();
  const auto done = co_await std::move(work);
  if (!done) postponed_.add_all();
  co_return done;
}

oci::ChangedDigests::Taken DiskSweeper::take_candidates() {
  auto candidates = postponed_.take();
  auto stored = deps_.blobs.take_stored();
  auto released = deps_.catalog.take_released_blobs();
  const bool is_check_due = deps_.catalog.boot_time() - listed_at_ >= full_collection_interval;
  if (!candidates || !stored || !released || is_check_due) return std::nullopt;
  candidates->merge(*stored);
  candidates->merge(*released);
  return candidates;
}

io::Task<Result<void>> DiskSweeper::sweep_all_files() {
  listed_at_ = deps_.catalog.boot_time();
  const std::uint64_t unlisted = deps_.blobs.unlisted();
  std::optional<oci::Digest> after;
  while (true) {
    HANSA_CO_TRY(const auto files, co_await deps_.blobs.list(after, blob_page));
    std::vector<oci::Digest> digests;
    for (const blob::StoredBlob& file : files) digests.push_back(file.digest);
    HANSA_CO_RETURN_IF_ERROR(co_await sweep_blobs(std::move(digests)));
    if (files.size() < blob_page) break;
    after = files.back().digest;
  }
  if (deps_.blobs.unlisted() != unlisted) postponed_.add_all();
  co_return {};
}

io::Task<Result<void>> DiskSweeper::sweep_blobs(std::vector<oci::Digest> digests) {
  const io::TaskContext& context = co_await io::current_context();
  for (std::size_t at = 0; at < digests.size(); at += blob_page) {
    HANSA_CO_RETURN_IF_ERROR(
        co_await sweep_page(std::span(digests).subspan(at, std::min(blob_page, digests.size() - at))));
    if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "garbage collection was cancelled");
  }
  co_return {};
}

io::Task<Result<void>> DiskSweeper::sweep_page(std::span<const oci::Digest> page) {
  // Each blob is checked twice: cheaply here, and again by the store while it holds the digest's lock.
  auto query = [this, page] { return find_unreferenced(page); };
  HANSA_CO_TRY(auto candidates, co_await io::blocking(io::Pool::metadata, std::move(query)));
  if (candidates.empty()) co_return {};
  std::function<bool(const oci::Digest&)> still_unreferenced = [this](const oci::Digest& digest) {
    auto view = deps_.catalog.snapshot();
    if (!view) return false;
    const auto needed = is_file_needed(*view, digest);
    return needed && !*needed;
  };
  HANSA_CO_TRY(const std::size_t swept, co_await deps_.blobs.sweep(candidates, std::move(still_unreferenced)));
  swept_blobs_ += swept;
  if (swept == candidates.size()) co_return {};
  // The store spares a file with a recent receipt (H1).
  const std::vector<oci::Digest> absent = co_await deps_.blobs.absent(candidates);
  for (const oci::Digest& gone : absent) std::erase(candidates, gone);
  postponed_.add(candidates);
  co_return {};
}

// Returns the blobs of `page` that no record references. Postpones the page if no file may be removed now.
Result<std::vector<oci::Digest>> DiskSweeper::find_unreferenced(std::span<const oci::Digest> page) {
  std::vector<oci::Digest> unreferenced;
  // Ask again after listing, because the files may belong to a disk that was mounted in the meantime.
  if (deps_.may_sweep && !deps_.may_sweep()) {
    postponed_.add_all();
    return unreferenced;
  }
  HANSA_TRY(auto view, deps_.catalog.snapshot());
  HANSA_TRY(const bool is_backing_up, catalog::backup_is_running(view));
  HANSA_TRY(const auto unloaded, view.unloaded(1));
  if (is_backing_up || !unloaded.empty()) {
    postponed_.add(page);
    return unreferenced;
  }
  for (const oci::Digest& digest : page) {
    HANSA_TRY(const bool referenced, view.is_referenced(digest));
    if (!referenced) unreferenced.push_back(digest);
  }
  return unreferenced;
}

}  // namespace hansa::maintenance
