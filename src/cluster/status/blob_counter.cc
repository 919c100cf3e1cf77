#include "cluster/status/blob_counter.h"

#include <algorithm>

#include "io/wait.h"

namespace hansa::cluster {
namespace {

constexpr std::size_t count_page_rows = 256;
constexpr io::Duration min_count_pause = std::chrono::seconds(1);
constexpr io::Duration max_count_pause = std::chrono::minutes(10);
constexpr int count_pause_factor = 100;  // Counting takes about one per cent of the executor's time.

}  // namespace

io::Task<void> BlobCounter::loop() {
  while (true) {
    const io::MonotonicTime began = clock_.monotonic();
    if (needed_()) {
      // Any other error means that the view is being reloaded, and the next round tries again.
      const auto counted = co_await recount();
      if (!counted && counted.error().code == ErrorCode::cancelled) co_return;
    }
    const io::Duration pause = (clock_.monotonic() - began) * count_pause_factor;
    auto slept = co_await io::sleep_for(std::clamp(pause, min_count_pause, max_count_pause));
    if (!slept) co_return;
  }
}

io::Task<Result<void>> BlobCounter::recount() {
  catalog::Revision revision = 0;
  {
    HANSA_CO_TRY(auto view, catalog_.snapshot());
    revision = view.revision();
  }
  if (revision == counted_at_) co_return Result<void>{};
  std::uint64_t count = 0;
  std::optional<std::int64_t> after = 0;
  while (after) {
    {
      HANSA_CO_TRY(auto view, catalog_.snapshot());
      HANSA_CO_TRY(const auto page, view.referenced_digests(*after, count_page_rows));
      count += page.digests.size();
      after = page.next;
    }
    HANSA_CO_CHECK(co_await io::sleep_for(io::Duration::zero()));
  }
  count_ = count;
  counted_at_ = revision;
  co_return Result<void>{};
}

}  // namespace hansa::cluster
