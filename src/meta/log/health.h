// Health records whether the log can be used, and decides whether a call should fail at once. Private to this module.
//
// Thread safety: the const methods and update() are thread-safe. Call the others on the store's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "base/mutex.h"
#include "meta/log/store.h"

namespace hansa::meta::log {

// Returns true if repeating a request is pointless until the operator has changed something.
bool is_permanent(const Error& error);
// Converts an error of the log to the one that callers of barrier() and commit() receive.
Error to_unavailable(Error error);

class Health {
 public:
  enum class Access : std::uint8_t { read, write };
  Health(const StorePorts& ports, const Timings& timings) : ports_(ports), timings_(timings) {}

  std::function<void()> on_failure;           // Called after every failed() and stop().
  std::function<void(const Error&)> on_stop;  // Called once.

  void succeeded(Access access);
  void failed(Access access, io::MonotonicTime began, const Error& error);
  // Makes all later calls fail, and returns `reason`.
  Error stop(Error reason);
  // Stops the store because the log lacks something that it had.
  Error stop_went_back(const std::string& evidence);

  // Fails if the store has stopped or an outage has lasted for `fast_fail`. Writing also needs reading.
  Result<void> admit(Access access) const;
  bool is_failing(Access access) const;
  std::optional<Error> stopped() const;
  StoreHealth summary() const;
  LogStatus status() const;

  // Calls `change(StoreHealth&, LogStatus&)` with the lock held.
  template <class F>
  void update(F change) {
    const MutexLock guard(mutex_);
    change(summary_, status_);
  }

 private:
  struct Outage {
    io::MonotonicTime since;
    Error error;
  };

  const StorePorts& ports_;
  const Timings& timings_;
  mutable Mutex mutex_;
  std::optional<Outage> reads_ HANSA_GUARDED_BY(mutex_);
  std::optional<Outage> writes_ HANSA_GUARDED_BY(mutex_);
  std::optional<Error> stopped_ HANSA_GUARDED_BY(mutex_);
  StoreHealth summary_ HANSA_GUARDED_BY(mutex_);
  LogStatus status_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::meta::log
