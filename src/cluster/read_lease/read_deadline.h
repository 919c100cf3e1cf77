// ReadDeadline limits how long a read without a lease waits for its barrier. The barrier's own deadline stretches up to
// two minutes on a slow store, but containerd waits only 30 s for a header. After the limit, the caller decides
// whether to go on waiting or to answer from the stale view (P6).
// See "Outages" in docs/design/metadata.md. Private to this module.
//
// Thread safety: wait() may be called from any executor. The clock must outlive the object.
#pragma once

#include <atomic>
#include <chrono>
#include <utility>

#include "base/io/clock.h"
#include "base/io/wait.h"
#include "store/meta/store.h"

namespace hansa::read_lease {

// A blob may need another 10 s before its header is sent, and a proxy may need as long to connect and to repeat.
inline constexpr io::Duration max_read_wait = std::chrono::seconds(5);
// A request may read several times, such as a credential and then a tag. After one read has waited in vain, the reads
// that begin within `short_waits_span` wait only briefly, so that the waits of one request do not add up.
inline constexpr io::Duration short_read_wait = std::chrono::seconds(1);
inline constexpr io::Duration short_waits_span = std::chrono::seconds(5);

class ReadDeadline {
 public:
  explicit ReadDeadline(io::Clock& clock) : clock_(clock) {}

  // Returns the result of `barrier`, or fails with ErrorCode::timeout after the limit.
  io::Task<Result<meta::BarrierResult>> wait(io::Task<Result<meta::BarrierResult>> barrier) {
    const bool is_short = clock_.monotonic() < short_waits_until_.load();
    auto passed = co_await io::with_deadline(is_short ? short_read_wait : max_read_wait, std::move(barrier));
    if (passed || passed.error().code != ErrorCode::timeout) co_return passed;
    if (!is_short) short_waits_until_ = clock_.monotonic() + short_waits_span;
    co_return make_error(ErrorCode::timeout, "the metadata store responds too slowly; try again later");
  }

 private:
  io::Clock& clock_;
  std::atomic<io::MonotonicTime> short_waits_until_{};
};

}  // namespace hansa::read_lease
