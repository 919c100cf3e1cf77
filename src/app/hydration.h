// Hydration holds hydrateBlobOnRead of each store for the event loops, because a reload changes it.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <map>
#include <string>

#include "catalog/records/route.h"
#include "host/config/storage.h"

namespace hansa::server {

class Hydration {
 public:
  explicit Hydration(const config::Storage& storage) {
    by_store_.try_emplace(std::string(catalog::default_store));
    for (const config::SubPath& path : storage.sub_paths) by_store_.try_emplace(path.route);
    update(storage);
  }

  // Ignores the routes that were added since the construction, because those need a restart.
  void update(const config::Storage& storage) {
    by_store_.at(std::string(catalog::default_store)) = storage.hydrate_blobs;
    for (const config::SubPath& path : storage.sub_paths) {
      if (const auto found = by_store_.find(path.route); found != by_store_.end()) found->second = path.hydrate_blobs;
    }
  }

  bool applies_to(const oci::RepositoryName& name) const { return by_store_.at(catalog::store_of(name, by_store_)); }

 private:
  std::map<std::string, std::atomic<bool>> by_store_;
};

}  // namespace hansa::server
