// The counters of all upstreams. Thread-safe.
#pragma once

#include <map>
#include <string>

#include "base/mutex.h"
#include "extensions/mirror/periodic/periodic.h"

namespace hansa::mirror::periodic {

class CounterTable {
 public:
  // Calls `change` with the counters of `upstream`, under the lock.
  template <class Change>
  void update(const std::string& upstream, Change change) {
    const MutexLock lock(mutex_);
    change(counters_[upstream]);
  }
  std::map<std::string, Counters> all() const {
    const MutexLock lock(mutex_);
    return counters_;
  }

 private:
  mutable Mutex mutex_;
  std::map<std::string, Counters> counters_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::mirror::periodic
