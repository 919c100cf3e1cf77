// StagingRegistry records which staged files are being written by a fetch or by a peer's blob.put, so that the cleanup
// of abandoned staged files skips them.
//
// Thread safety: all methods are thread-safe. The registry must outlive its entries.
#pragma once

#include <cstddef>
#include <set>
#include <string>

#include "base/io/random.h"
#include "base/mutex.h"

namespace hansa::cluster {

class StagingRegistry {
 public:
  // Generates the id of a new staged file, and keeps it registered for as long as the entry exists.
  class Entry {
   public:
    Entry(StagingRegistry& registry, const std::string& prefix, io::Random& random)
        : registry_(registry), id_(prefix + random.hex(random_id_bytes)) {
      const MutexLock guard(registry_.mutex_);
      registry_.ids_.insert(id_);
    }
    ~Entry() {
      const MutexLock guard(registry_.mutex_);
      registry_.ids_.erase(id_);
    }
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;

    const std::string& id() const { return id_; }

   private:
    static constexpr std::size_t random_id_bytes = 16;
    StagingRegistry& registry_;
    const std::string id_;
  };

  bool contains(const std::string& id) const {
    const MutexLock guard(mutex_);
    return ids_.contains(id);
  }

 private:
  mutable Mutex mutex_;
  std::set<std::string> ids_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cluster
