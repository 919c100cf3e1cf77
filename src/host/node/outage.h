// Lets the steps of a server's start wait for metadata that is unreachable for a while.
//
// Thread safety: the functions keep no state.
#pragma once

#include <functional>

#include "base/io/task.h"
#include "base/log.h"
#include "base/result.h"

namespace hansa::node {

using StartStep = std::function<io::Task<Result<void>>()>;

// Returns true if the metadata store gave no answer, so that the same request may succeed later.
bool is_metadata_outage(const Error& error);

// Repeats `step` until its result is not an outage, or until the task is cancelled.
// REQUIRES: the step can be repeated after a commit whose outcome is unknown.
io::Task<Result<void>> repeat_during_outage(Logger& log, StartStep step);

}  // namespace hansa::node
