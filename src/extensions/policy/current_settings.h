// CurrentSettings holds the settings that are in force. A request keeps those that it began with.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <memory>
#include <utility>

#include "base/mutex.h"
#include "extensions/policy/settings.h"

namespace hansa::policy {

class CurrentSettings {
 public:
  explicit CurrentSettings(Settings settings) { set(std::move(settings)); }

  void set(Settings settings) {
    auto shared = std::make_shared<const Settings>(std::move(settings));
    const MutexLock lock(mutex_);
    settings_.swap(shared);
  }
  std::shared_ptr<const Settings> get() const {
    const MutexLock lock(mutex_);
    return settings_;
  }
  bool is_immutable(const oci::RepositoryName& name, const oci::Tag& tag) const {
    return get()->is_immutable(name, tag);
  }

 private:
  mutable Mutex mutex_;
  std::shared_ptr<const Settings> settings_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::policy
