// The deadline for one step of a transfer from another member, such as a request or a read of its response.
//
// A short deadline moves a transfer away from a frozen member quickly. On a full link, however, packets are lost or
// wait for their turn, and another member would be no faster. So the deadline starts again while the path to the member
// is congested and the member still answers heartbeats (PeerRecord::congested).
//
// Thread safety: may be used from any executor.
#pragma once

#include "base/io/peer_records.h"
#include "base/io/stall_timeout.h"

namespace hansa::io {

// After this time, TCP repeats a lost packet so rarely that a new connection is faster.
inline constexpr Duration max_congested_wait = std::chrono::seconds(10);

// Returns how long a transfer to `peer` may make no progress, if that is `limit` on a path that is not congested.
inline Duration stall_limit_for(const PeerRecords& records, const NodeId& peer, Duration limit) {
  return records.is_congested(peer) ? std::max(limit, max_congested_wait) : limit;
}

// Runs `step` like with_deadline(). Fails with ErrorCode::timeout after `limit` if the path is not congested. Fails
// with ErrorCode::too_many if the step outlasts `limit` and then fails on a congested path, at the latest after
// max_congested_wait. The member then works, and the caller should ask it again.
template <class T>
Task<Result<T>> with_peer_deadline(const PeerRecords& records, NodeId peer, Duration limit, Task<Result<T>> step) {
  std::int64_t periods = 0;
  ProgressCounter extend = [&] {
    if (periods == 0 || (periods * limit < max_congested_wait && records.is_congested(peer))) ++periods;
    return static_cast<std::uint64_t>(periods);
  };
  auto result = co_await with_stall_timeout([limit] { return limit; }, std::move(extend), std::move(step));
  if (result || periods == 1 || !records.is_congested(peer)) co_return result;
  switch (result.error().code) {
    case ErrorCode::timeout:
    case ErrorCode::unavailable:
    case ErrorCode::ambiguous:
    case ErrorCode::disconnected: co_return make_error(ErrorCode::too_many, "the link to the member is full");
    default: co_return result;
  }
}

}  // namespace hansa::io
