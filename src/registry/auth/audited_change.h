// Protects a change from cancellation, so that its caller can write the audit line. May be used on any executor.
#pragma once

#include <utility>

#include "base/io/stretch.h"
#include "base/io/wait.h"

namespace hansa::auth {

inline constexpr io::Duration max_audited_change_time = io::max_stretched_deadline;

// A client that leaves does not cancel `change`, because it could otherwise make a change without its audit line. Fails
// like `change`, or with ErrorCode::timeout after max_audited_change_time.
template <class T>
io::Task<Result<T>> audited_change(io::Task<Result<T>> change) {
  return io::uncancelled(io::with_deadline(max_audited_change_time, std::move(change)));
}

}  // namespace hansa::auth
