#include "registry/plane/evicted_files.h"

#include <algorithm>

#include "base/io/wait.h"
#include "catalog/plan/plan_eviction.h"
#include "catalog/records/backup_records.h"

namespace hansa::registry {

void EvictedFiles::note_receipt(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  doomed_.erase(digest);
}

io::Task<Result<bool>> EvictedFiles::may_delete() {
  return deps_.catalog.read(catalog::Freshness::local, io::Pool::metadata,
                            [this](catalog::Snapshot& view) -> Result<bool> {
                              HANSA_TRY(const bool backup, catalog::backup_is_running(view));
                              return !backup && deps_.may_sweep();
                            });
}

bool EvictedFiles::is_needed(const oci::Digest& digest) const {
  if (deps_.plane.is_committing(digest)) return true;
  auto view = deps_.catalog.snapshot();
  return !view || view->is_referenced(digest).value_or(true) || catalog::backup_is_running(*view).value_or(true);
}

io::Task<Result<void>> EvictedFiles::delete_all() {
  constexpr std::size_t page = 500;
  for (std::optional<oci::Digest> after;;) {
    HANSA_CO_TRY(auto digests, deps_.catalog.read(catalog::list_evicted, after, page));
    if (digests.empty()) co_return {};
    after = digests.back();
    const std::vector<oci::Digest> absent = co_await deps_.blobs.absent(digests);
    auto keep_deletable = [&] {
      std::erase_if(digests,
                    [&](const oci::Digest& one) { return std::ranges::count(absent, one) > 0 || is_needed(one); });
    };
    co_await io::blocking(io::Pool::metadata, std::move(keep_deletable));
    for (std::span<const oci::Digest> rest = digests; !rest.empty();) {
      const auto batch = rest.first(std::min(rest.size(), catalog::max_released_digests));
      HANSA_CO_RETURN_IF_ERROR(co_await delete_batch(batch));
      rest = rest.subspan(batch.size());
    }
  }
}

io::Task<Result<void>> EvictedFiles::delete_batch(std::span<const oci::Digest> digests) {
  {
    const MutexLock guard(mutex_);
    doomed_ = std::set(digests.begin(), digests.end());
  }
  const catalog::Planner plan = [digests](const catalog::Planning& planning) {
    return catalog::plan_end_receipts(planning, digests);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.submit(plan));
  // The view must have every commit that an earlier receipt has allowed.
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.barrier());
  for (const oci::Digest& digest : digests) {
    const std::function<bool()> may_drop = [this, &digest] {
      if (!deps_.may_sweep() || is_needed(digest)) return false;
      const MutexLock guard(mutex_);
      return doomed_.contains(digest);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await deps_.blobs.drop(digest, may_drop));
  }
  co_return {};
}

}  // namespace hansa::registry
