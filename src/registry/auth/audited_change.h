// Protects a change from cancellation, so that its caller can write the audit line. May be used on any executor.
#pragma once

#include <utility>

#include "base/io/late_cancellation.h"
#include "base/io/stretch.h"

namespace hansa::auth {

inline constexpr io::Duration max_audited_change_time = io::max_stretched_deadline;

// Runs `change` so that a cancellation reaches it only after max_audited_change_time, because a client that leaves
// could otherwise make a change without its audit line.
template <class T>
io::Task<Result<T>> audited_change(io::Task<Result<T>> change) {
  return io::with_late_cancellation(max_audited_change_time, std::move(change));
}

}  // namespace hansa::auth
