// BackgroundFetches owns the tasks that fetch credentials, so that a fetch outlasts the request that has caused it.
//
// The owner of the HTTP client keeps one. It must end before the client, and the other ports of the fetches, do.
//
// Thread safety: start() may be called from any thread.
#pragma once

#include "base/io/scope.h"
#include "base/mutex.h"

namespace hansa::cloud {

class BackgroundFetches {
 public:
  explicit BackgroundFetches(io::Executor& executor) : scope_(executor) {}
  // Calls close() if that is still necessary. REQUIRES: in that case the executor runs, and this is not its thread.
  ~BackgroundFetches();

  // Runs `fetch`, which must own everything that it uses, except for the ports. Returns false after close().
  bool start(io::Task<void> fetch);
  // Cancels the fetches and waits for them. Await it on the executor.
  io::Task<void> close();

 private:
  io::TaskScope scope_;
  Mutex mutex_;
  bool used_ HANSA_GUARDED_BY(mutex_) = false;
  bool closed_ HANSA_GUARDED_BY(mutex_) = false;
};

}  // namespace hansa::cloud
