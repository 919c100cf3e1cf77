// Limits the rate of requests. As in zot, each client address and each path is counted on its own, so that a pull of
// many layers passes while a client that polls is slowed down. A client may send one second's requests at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/io/clock.h"
#include "base/mutex.h"
#include "net/http/protocol/message.h"

namespace hansa::http {

// The settings of a RateLimiter (http.ratelimit).

inline constexpr std::uint32_t max_request_rate = 1'000'000;

// Rates are requests per second, from 1 to max_request_rate.
struct RateLimits {
  std::uint32_t rate = 0;                                          // For all methods together. 0 means unlimited.
  std::map<std::string, std::uint32_t, std::less<>> methods = {};  // By method, such as "GET".

  bool operator==(const RateLimits&) const = default;
};

// The maximum number of counters for pairs of client and path within one second. Beyond it, all further paths of a
// client share a counter, which a hash of the client selects from a second set of this size. Passing such requests
// would let a flood switch the limit off, and refusing them would lock out all clients.
inline constexpr std::size_t max_rate_counters = 65536;

// Thread-safe.
class RateLimiter {
 public:
  explicit RateLimiter(RateLimits limits) : limits_(std::move(limits)) {}

  // Returns false if `request` exceeds a limit. It is then not counted.
  bool admit(const Request& request, io::MonotonicTime now);

 private:
  // Maps a hash of the client, path and method to the time when its allowance is full again, which is at most a
  // second after its last request.
  using Counters = std::unordered_map<std::size_t, io::MonotonicTime>;

  io::MonotonicTime full_at(std::size_t key, io::MonotonicTime now) const HANSA_REQUIRES(mutex_);

  const RateLimits limits_;
  Mutex mutex_;
  // At most once a second, `recent_` replaces `older_`, whose counters have all run out by then.
  Counters recent_ HANSA_GUARDED_BY(mutex_);
  Counters older_ HANSA_GUARDED_BY(mutex_);
  io::MonotonicTime rotated_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::http
