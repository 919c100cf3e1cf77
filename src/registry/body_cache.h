// BodyCache is an LRU cache of manifest bodies with a limit in bytes. It is keyed by digest, so entries never become
// stale. Callers must still ask the catalog whether a manifest exists.
//
// An evicted body stays in memory while a slow client is reading it. The cache therefore also limits the total size of
// all bodies in use, and the size of the large bodies in use by one client.
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/lru.h"
#include "base/oci/digest.h"
#include "base/resource_budget.h"
#include "base/result.h"

namespace hansa::registry {

// The allowed size of bodies in use, in addition to the cache's capacity. Small bodies may use twice this amount.
inline constexpr std::size_t max_bytes_in_use = 64 * MiB;
inline constexpr std::size_t small_body = 256 * KiB;  // Nearly all manifests are smaller than this.

class BodyCache {
 public:
  explicit BodyCache(std::size_t max_bytes);
  // Returns the cached body, or null.
  std::shared_ptr<const std::string> find(const oci::Digest& digest) { return bodies_.find(digest); }
  void insert(const oci::Digest& digest, std::shared_ptr<const std::string> body);
  // Allocates a body of `size` bytes, which is charged to `client` until its last reference is dropped. `client` is
  // empty for internal reads. Fails with ErrorCode::too_many if a memory limit is reached.
  Result<std::shared_ptr<std::string>> allocate(std::size_t size, std::string client);

 private:
  LruCache<oci::Digest, const std::string> bodies_;
  ResourceBudget in_use_;
};

}  // namespace hansa::registry
