// The deadline of a transfer between members, which is the same whether they are idle or busy.
//
// A step, such as a request or a read of its response, may make no progress for peer_deadline while the member works
// (PeerRecord::is_working). That is long enough for a full link, where packets are lost or wait for their turn. The
// heartbeats end the wait for a frozen member within about three seconds, and a refused connection fails at once.
//
// Thread safety: may be used from any executor.
#pragma once

#include "base/io/peer_records.h"
#include "base/io/stall_timeout.h"

#include <optional>
#include <utility>

namespace hansa::io {

// After this time, TCP repeats a lost packet so rarely that a new connection is faster.
inline constexpr Duration peer_deadline = std::chrono::seconds(10);
// Even a member that is not known to work gets this long, because it may be the only one that has a blob.
inline constexpr Duration min_peer_wait = std::chrono::seconds(2);
inline constexpr Duration peer_check_interval = std::chrono::milliseconds(500);

// Runs a transfer of any length. Fails with ErrorCode::timeout once `progress` has not changed for `at_least()`, and
// either for peer_deadline or while the member does not work.
template <class T>
Task<Result<T>> with_peer_stall_timeout(const PeerRecords& records, NodeId peer, StallLimit at_least,
                                        ProgressCounter progress, Task<Result<T>> transfer) {
  std::optional<std::uint64_t> seen;
  Duration stalled{};
  ProgressCounter passed_checks = [&, passed = std::uint64_t{0}]() mutable {
    const std::uint64_t now = progress();
    stalled = std::exchange(seen, now) == now ? stalled + peer_check_interval : Duration();
    if (stalled < at_least() || (stalled < peer_deadline && records.is_working(peer))) ++passed;
    return passed;
  };
  co_return co_await with_stall_timeout([] { return peer_check_interval; }, std::move(passed_checks),
                                        std::move(transfer));
}

// Runs one step of a read in the same way. If the step fails late although the member works, the error is
// ErrorCode::too_many, and the caller should ask that member again.
template <class T>
Task<Result<T>> with_peer_deadline(const PeerRecords& records, NodeId peer, Task<Result<T>> step,
                                   Duration at_least = min_peer_wait) {
  Duration waited = -peer_check_interval;
  ProgressCounter none = [&waited] {
    waited += peer_check_interval;
    return std::uint64_t{0};
  };
  auto result = co_await with_peer_stall_timeout(
      records, peer, [at_least] { return at_least; }, std::move(none), std::move(step));
  if (result || waited < at_least || !records.is_working(peer)) co_return result;
  switch (result.error().code) {
    case ErrorCode::timeout:
    case ErrorCode::unavailable:
    case ErrorCode::ambiguous:
    case ErrorCode::disconnected: co_return make_error(ErrorCode::too_many, "the member or its link is busy");
    default: co_return result;
  }
}

}  // namespace hansa::io
