#include "base/io/per_client_semaphore.h"

#include <utility>

namespace hansa::io {

Task<Result<PerClientSemaphore::Permit>> PerClientSemaphore::take(std::string client, Duration timeout) {
  std::shared_ptr<Semaphore> owner = semaphore_of(client);
  HANSA_CO_TRY(auto permit, co_await owner->take(timeout));
  co_return Permit{std::move(owner), std::move(permit)};
}

std::shared_ptr<Semaphore> PerClientSemaphore::semaphore_of(const std::string& client) {
  const MutexLock lock(mutex_);
  std::weak_ptr<Semaphore>& known = clients_[client];
  if (auto semaphore = known.lock()) return semaphore;
  const auto forget = [this, client](Semaphore* unused) {
    delete unused;
    const MutexLock again(mutex_);
    const auto found = clients_.find(client);
    if (found != clients_.end() && found->second.expired()) clients_.erase(found);
  };
  std::shared_ptr<Semaphore> semaphore(new Semaphore(what_, count_), forget);
  known = semaphore;
  return semaphore;
}

}  // namespace hansa::io
