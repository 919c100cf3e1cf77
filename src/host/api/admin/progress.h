// A long operation answers with status 200 and one JSON object per line (application/x-ndjson):
//
//   {"progress": VALUE}   the latest state, a few times per second at most
//   {"item": VALUE}       a finding, such as a tag that a dry run would remove
//   {"omitted": COUNT}    so many items were dropped here, because the client read too slowly
//   {}                    nothing new; it keeps proxies from closing the connection
//   {"result": VALUE}     the last line after a success
//   {"error": {"status", "code", "message", "detail"}}   the last line after a failure (host/api/spec_error.h)
//
// A response without one of the last two lines was interrupted.
#pragma once

#include <chrono>
#include <functional>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/json.h"
#include "base/result.h"

namespace hansa::api {

inline constexpr io::Duration stream_keep_alive = std::chrono::seconds(5);  // The longest time without a line.
inline constexpr std::size_t max_unread_stream_bytes = 16 * MiB;

// What a long operation tells its client. Thread safety: all methods are thread-safe.
class Progress {
 public:
  virtual ~Progress() = default;
  // Replaces the state that the next "progress" line shows.
  virtual void update(Json state) = 0;
  // Sends an item. Beyond max_unread_stream_bytes it only counts as omitted, because an operation may hold a lock, such
  // as that of garbage collection, and must not wait for its client. Send bulk data as an http::StreamBody instead.
  virtual void add(Json item) = 0;
};

// Runs on the first event loop without a deadline, and is cancelled when the client leaves or the server stops. The
// function object outlives its task, so it may be a coroutine lambda with captures.
using LongOperation = std::function<io::Task<Result<Json>>(Progress& progress)>;

}  // namespace hansa::api
