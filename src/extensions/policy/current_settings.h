// CurrentSettings holds the settings that are in force. A request keeps those that it began with.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "extensions/policy/settings.h"

namespace hansa::policy {

// Returns the settings of the repository's namespace, or null. It is called for every pull and from any thread. The
// result must not be older than the record from which the request's permissions were read.
using FindNamespaceSettings = std::function<Result<std::shared_ptr<const Settings>>(const oci::RepositoryName&)>;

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
  // REQUIRES: no other thread uses this object yet.
  void set_namespaces(FindNamespaceSettings find) { find_namespace_ = std::move(find); }
  bool has_namespaces() const { return find_namespace_ != nullptr; }

  // Fails if the namespace's settings cannot be read. The caller must then refuse what they might forbid.
  Result<RepositorySettings> of(const oci::RepositoryName& name) const {
    RepositorySettings settings{.file = get()};
    if (find_namespace_) {
      HANSA_TRY(settings.of_namespace, find_namespace_(name));
    }
    return settings;
  }
  bool is_immutable(const oci::RepositoryName& name, const oci::Tag& tag) const {
    const auto settings = of(name);
    return !settings || settings->is_immutable(name, tag);
  }

 private:
  FindNamespaceSettings find_namespace_;
  mutable Mutex mutex_;
  std::shared_ptr<const Settings> settings_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::policy
