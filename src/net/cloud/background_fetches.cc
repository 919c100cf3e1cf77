#include "net/cloud/background_fetches.h"

#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/io/wait.h"

namespace hansa::cloud {

BackgroundFetches::~BackgroundFetches() {
  {
    const MutexLock lock(mutex_);
    if (!used_ || closed_) return;
  }
  io::asio::run_and_wait(scope_.executor(), close());
}

bool BackgroundFetches::start(io::Task<void> fetch) {
  const MutexLock lock(mutex_);
  if (closed_) return false;
  used_ = true;
  scope_.executor().post([this, fetch = std::move(fetch)]() mutable { scope_.spawn("credentials", std::move(fetch)); });
  return true;
}

io::Task<void> BackgroundFetches::close() {
  {
    const MutexLock lock(mutex_);
    closed_ = true;
    if (!used_) co_return;
  }
  co_await io::yield();  // Lets the fetches that start() has posted enter the scope.
  co_await scope_.close();
}

}  // namespace hansa::cloud
