// RecentChecks remembers keys for a while, such as the questions that an upstream need not be asked again yet
// (manifestCheckInterval). Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "base/io/clock.h"
#include "base/mutex.h"

namespace hansa::mirror {

inline constexpr std::size_t max_recent_checks = 50'000;

class RecentChecks {
 public:
  explicit RecentChecks(io::Clock& clock) : clock_(clock) {}

  bool contains(const std::string& key) const {
    const MutexLock guard(mutex_);
    const auto entry = valid_until_.find(key);
    return entry != valid_until_.end() && clock_.boot().since_boot < entry->second;
  }

  void add(const std::string& key, io::Duration interval) {
    if (interval == io::Duration::zero()) return;
    const io::Duration now = clock_.boot().since_boot;
    const MutexLock guard(mutex_);
    if (valid_until_.size() >= max_recent_checks) {
      std::erase_if(valid_until_, [now](const auto& entry) { return entry.second <= now; });
      if (valid_until_.size() > max_recent_checks / 2) valid_until_.clear();
    }
    valid_until_[key] = now + interval;
  }

 private:
  io::Clock& clock_;
  mutable Mutex mutex_;
  std::map<std::string, io::Duration> valid_until_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::mirror
