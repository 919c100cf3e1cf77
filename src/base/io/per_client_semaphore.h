// Gives each client a semaphore of its own. In front of a shared queue, it limits how many places one client has there,
// so the others wait only for those and not for everything that this client has sent.
//
// Thread safety: may be used from any executor. It must outlive its permits.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/io/semaphore.h"
#include "base/mutex.h"

namespace hansa::io {

class PerClientSemaphore {
 public:
  // `what` names the work in error messages and must be a string literal.
  PerClientSemaphore(std::string_view what, std::size_t count_per_client) : what_(what), count_(count_per_client) {}

  struct Permit {
    std::shared_ptr<Semaphore> owner;
    Semaphore::Permit permit;
  };
  // Fails like Semaphore::take().
  Task<Result<Permit>> take(std::string client, Duration timeout);

 private:
  std::shared_ptr<Semaphore> semaphore_of(const std::string& client);

  const std::string_view what_;
  const std::size_t count_;
  Mutex mutex_;
  std::map<std::string, std::weak_ptr<Semaphore>> clients_ HANSA_GUARDED_BY(mutex_);  // Those that hold or wait.
};

}  // namespace hansa::io
