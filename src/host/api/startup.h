// Startup lets the listener answer before the node exists. A start may wait for a quorum or import images for hours,
// and a liveness probe must not kill the process meanwhile.
//
// Until finish() is called, /livez and / return 200, and all other requests get 503 with the node's current activity.
// In the first seconds, requests other than health checks wait instead, so that a quick start fails none of them.
//
// Thread safety: all methods are thread-safe. The object must outlive the requests.
#pragma once

#include <atomic>
#include <string>

#include "base/io/clock.h"
#include "base/mutex.h"
#include "net/http/server/server.h"

namespace hansa::api {

inline constexpr io::Duration startup_grace = std::chrono::seconds(5);  // For how long requests wait.
// For how long the writes that come through a proxy wait. nginx has no health checks, and cannot repeat a streamed body
// at another member. The time is below the 60 s for which proxies wait.
inline constexpr io::Duration proxied_write_startup_grace = std::chrono::seconds(45);

class Startup {
 public:
  explicit Startup(io::Clock& clock) : clock_(clock), began_(clock.monotonic()) {}

  // Sets what the node is doing, such as "importing images". Clients see it without a login.
  void set_activity(std::string activity);
  // Returns a sentence that says that the node is starting and what it is doing.
  std::string explanation() const;
  // Passes all requests to these handlers from now on. Call it at most once. A cache node has no `local` one.
  void finish(http::Handler network, http::Handler local = nullptr);
  // Rejects the waiting requests, because the start has failed.
  void abandon() { abandoned_ = true; }

  io::Task<http::Response> handle(http::Request& request) {
    return finished_.load(std::memory_order_acquire) ? handler_(request) : handle_early(request);
  }
  // Handles a request of the admin socket, which never waits for the start.
  io::Task<http::Response> handle_local(http::Request& request);

 private:
  http::Response refusal() const;
  io::Task<http::Response> handle_early(http::Request& request);

  io::Clock& clock_;
  const io::MonotonicTime began_;
  http::Handler handler_;        // Written once, before finished_.
  http::Handler local_handler_;  // Likewise.
  std::atomic<bool> finished_ = false;
  std::atomic<bool> abandoned_ = false;
  mutable Mutex mutex_;
  std::string activity_ HANSA_GUARDED_BY(mutex_) = "opening its data directory";
};

}  // namespace hansa::api
