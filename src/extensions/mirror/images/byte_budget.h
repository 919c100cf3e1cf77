// ByteBudget limits the bytes that each upstream can make this node keep in memory.
//
// Thread safety: all methods are thread-safe. A reservation may outlive the budget.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"

namespace hansa::mirror {

class ByteBudget {
 public:
  using Reservation = std::shared_ptr<const void>;  // The bytes return when its last copy is destroyed.
  explicit ByteBudget(std::size_t limit) : limit_(limit) {}

  // Returns null if the upstream would exceed the limit.
  Reservation reserve(const std::string& upstream, std::size_t bytes) {
    if (!usage_->add(upstream, bytes, limit_)) return nullptr;
    return {usage_.get(), [usage = usage_, upstream, bytes](const void*) { usage->subtract(upstream, bytes); }};
  }

 private:
  class Usage {
   public:
    bool add(const std::string& upstream, std::size_t bytes, std::size_t limit) {
      const MutexLock guard(mutex_);
      std::size_t& used = bytes_[upstream];
      if (bytes > limit - used) return false;
      used += bytes;
      return true;
    }
    void subtract(const std::string& upstream, std::size_t bytes) {
      const MutexLock guard(mutex_);
      bytes_[upstream] -= bytes;
    }

   private:
    Mutex mutex_;
    std::map<std::string, std::size_t> bytes_ HANSA_GUARDED_BY(mutex_);
  };

  const std::size_t limit_;
  const std::shared_ptr<Usage> usage_ = std::make_shared<Usage>();
};

}  // namespace hansa::mirror
