// CollectionLock ensures that at most one collection cycle, dry run or GC restore runs on this node.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <atomic>
#include <memory>

#include "base/io/task.h"
#include "base/result.h"
#include "registry/maintenance/try_lock.h"

namespace hansa::maintenance {

class CollectionLock {
 public:
  // Takes the lock if it is free. Check owns_lock() on the result.
  TryLock try_acquire() { return TryLock(locked_); }

  // Waits until the lock is free and takes it. Nothing is collected or restored until the result is destroyed.
  io::Task<Result<std::unique_ptr<TryLock>>> acquire();

  // Returns the ErrorCode::conflict error for an operation that did not get the lock.
  static Error busy_error();

 private:
  std::atomic<bool> locked_ = false;
};

}  // namespace hansa::maintenance
