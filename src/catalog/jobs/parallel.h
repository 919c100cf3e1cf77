// Runs the steps of a background job concurrently.
#pragma once

#include <cstddef>
#include <functional>

#include "base/io/task.h"
#include "base/result.h"

namespace hansa::jobs {

using Step = std::function<io::Task<Result<void>>(std::size_t index)>;

// Calls `step` with each index below `count`, on the caller's executor and at most `width` at a time. After an error it
// starts no further step, waits for the running ones and returns the first error.
io::Task<Result<void>> run_parallel(std::size_t count, std::size_t width, Step step);

}  // namespace hansa::jobs
