// CurrentSettings holds the settings that are in force. A request keeps those that it began with.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <memory>
#include <utility>

#include "base/mutex.h"
#include "extensions/policy/settings.h"
#include "registry/auth/access.h"

namespace hansa::policy {

// Supplies the settings of the namespace of a repository, or null if there are none. Thread-safe.
class NamespaceSettings {
 public:
  virtual ~NamespaceSettings() = default;
  virtual Result<std::shared_ptr<const Settings>> in_view(const oci::RepositoryName& repository) = 0;
  // Must be quick. The result may be older than the view, but not than the permissions of a running request.
  virtual Result<std::shared_ptr<const Settings>> for_pull(const oci::RepositoryName& repository) = 0;
};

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
  void set_namespaces(std::shared_ptr<NamespaceSettings> source) { namespaces_ = std::move(source); }
  bool has_namespaces() const { return namespaces_ != nullptr; }

  // These fail if the namespace's settings cannot be read. The caller must then refuse what they might forbid.
  Result<RepositorySettings> of(const oci::RepositoryName& name) const {
    return with_file(namespaces_ ? namespaces_->in_view(name) : nullptr);
  }
  // Uses the quick for_pull() if the caller's policy already has the namespace, because the settings are then as
  // current as the request's permissions. Otherwise it reads the view.
  Result<RepositorySettings> of(const oci::RepositoryName& name, const auth::Access& who) const {
    return who.policy()->has_namespace(auth::namespace_of(name)) ? for_pull(name) : of(name);
  }
  Result<RepositorySettings> for_pull(const oci::RepositoryName& name) const {
    return with_file(namespaces_ ? namespaces_->for_pull(name) : nullptr);
  }
  // Also returns true if the settings cannot be read, so that the tag is kept.
  bool is_immutable(const oci::RepositoryName& name, const oci::Tag& tag, const oci::Digest& target) const {
    const auto settings = of(name);
    return !settings || settings->is_immutable(name, tag, target);
  }

 private:
  Result<RepositorySettings> with_file(Result<std::shared_ptr<const Settings>> of_namespace) const {
    if (!of_namespace) return std::move(of_namespace).error();
    return RepositorySettings{.file = get(), .of_namespace = *std::move(of_namespace)};
  }

  std::shared_ptr<NamespaceSettings> namespaces_;
  mutable Mutex mutex_;
  std::shared_ptr<const Settings> settings_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::policy
