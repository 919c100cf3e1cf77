#include "registry/maintenance/gc/collection_lock.h"

#include "base/io/wait.h"

namespace hansa::maintenance {

io::Task<Result<std::unique_ptr<TryLock>>> CollectionLock::acquire() {
  constexpr io::Duration poll_interval = std::chrono::milliseconds(100);
  while (true) {
    auto lock = std::make_unique<TryLock>(locked_);
    if (lock->owns_lock()) co_return lock;
    HANSA_CO_CHECK(co_await io::sleep_for(poll_interval));
  }
}

Error CollectionLock::busy_error() {
  return make_error(ErrorCode::conflict, "a garbage collection is in progress; wait for it to finish");
}

}  // namespace hansa::maintenance
