#include "cluster/status/blob_counter.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/io/wait.h"

namespace hansa::cluster {
namespace {

constexpr std::size_t count_page_rows = 256;
constexpr io::Duration min_count_pause = std::chrono::seconds(1);
constexpr io::Duration max_count_pause = std::chrono::minutes(10);
constexpr int count_pause_factor = 100;  // Counting takes about one per cent of the executor's time.
// The shares are counted only this often while no caller asks for them.
constexpr io::Duration unrequested_count_pause = std::chrono::minutes(1);

}  // namespace

io::Task<void> BlobCounter::loop() {
  while (true) {
    const io::MonotonicTime began = clock_.monotonic();
    // Any other error means that the view is being reloaded, and the next round tries again.
    const auto counted = co_await recount();
    if (!counted && counted.error().code == ErrorCode::cancelled) co_return;
    const io::Duration took = clock_.monotonic() - began;
    const io::Duration pause = std::clamp(took * count_pause_factor, min_count_pause, max_count_pause);
    for (io::Duration waited{}; waited < pause; waited += min_count_pause) {
      // The loss of a member may make blobs unavailable, which the operator must learn soon.
      if (waited > took && down_() != counted_down_) break;
      if (!co_await io::sleep_for(min_count_pause)) co_return;
    }
  }
}

BlobCount BlobCounter::count() {
  requested_ = true;
  const std::set<std::string> down = down_();
  const MutexLock guard(mutex_);
  count_.outdated = down != down_of_count_;
  return count_;
}

io::Task<Result<void>> BlobCounter::recount() {
  const std::set<std::string> down = down_();
  const bool due = requested_ || !counted_at_ || clock_.monotonic() - *counted_at_ >= unrequested_count_pause;
  catalog::Revision revision = 0;
  std::shared_ptr<const catalog::Placement> placement;
  {
    HANSA_CO_TRY(auto view, catalog_.snapshot());
    // The shares of an earlier layout would be wrong, and not merely late.
    HANSA_CO_TRY(const catalog::Revision layout, view.mod_of(catalog::keys::layout));
    if (!due && layout <= counted_revision_ && down.empty() && counted_down_.empty()) co_return {};
    revision = view.revision();
    HANSA_CO_TRY(placement, placements_.of(view));
  }
  requested_ = false;
  counted_at_ = clock_.monotonic();
  if (revision == counted_revision_ && down == counted_down_) co_return {};
  BlobCount count;
  std::optional<std::int64_t> after;
  if (placement->is_partial() || !down.empty()) after = 0;
  while (after) {
    {
      HANSA_CO_TRY(auto view, catalog_.snapshot());
      HANSA_CO_TRY(const auto page, view.referenced_digests(*after, count_page_rows));
      count.referenced += page.digests.size();
      after = page.next;
      for (const oci::Digest& digest : page.digests) {
        if (!placement->is_partial()) break;
        HANSA_CO_TRY(const std::uint64_t size, view.size_of(digest));
        count.assign(placement->members_of(digest), size, down);
      }
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration::zero()));
  }
  counted_revision_ = revision;
  counted_down_ = down;
  const MutexLock guard(mutex_);
  count_ = std::move(count);
  down_of_count_ = down;
  co_return {};
}

}  // namespace hansa::cluster
