// BodyCache is an LRU cache of manifest bodies with a limit in bytes. It is keyed by digest, so entries never become
// stale. Callers must still ask the catalog whether a manifest exists.
//
// An evicted body stays in memory while a slow client is reading it. The cache therefore also limits the total size of
// all bodies in use, and the size of the large bodies in use by one client.
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <unordered_map>

#include "base/bytes.h"
#include "base/mutex.h"
#include "base/oci/digest.h"
#include "base/per_client_quota.h"
#include "base/result.h"

namespace hansa::registry {

// The allowed size of bodies in use, in addition to the cache's capacity. Small bodies may use twice this amount.
inline constexpr std::size_t max_bytes_in_use = 64 * MiB;
inline constexpr std::size_t small_body = 256 * KiB;  // Nearly all manifests are smaller than this.

class BodyCache {
 public:
  explicit BodyCache(std::size_t max_bytes)
      : max_bytes_(max_bytes), accounting_(std::make_shared<Accounting>(max_bytes + max_bytes_in_use)) {}
  // Returns the cached body, or null.
  std::shared_ptr<const std::string> find(const oci::Digest& digest);
  void insert(const oci::Digest& digest, std::shared_ptr<const std::string> body);
  // Allocates a body of `size` bytes, which is charged to `client` until its last reference is dropped. `client` is
  // empty for internal reads. Fails with ErrorCode::too_many if a memory limit is reached.
  Result<std::shared_ptr<std::string>> allocate(std::size_t size, std::string client);

 private:
  struct Accounting {
    explicit Accounting(std::size_t total) : per_client(default_client_quota(total), total) {}
    bool take(const std::string& client, std::size_t size, std::size_t limit);
    void give_back(const std::string& client, std::size_t size);
    Mutex mutex;
    std::size_t bytes HANSA_GUARDED_BY(mutex) = 0;
    PerClientQuota per_client HANSA_GUARDED_BY(mutex);
  };
  // Returns the memory that a cache entry for `body` occupies.
  static std::size_t memory_usage(const std::string& body);
  struct Entry {
    oci::Digest digest;
    std::shared_ptr<const std::string> body;
  };
  std::size_t max_bytes_;
  Mutex mutex_;
  std::list<Entry> newest_first_ HANSA_GUARDED_BY(mutex_);
  std::unordered_map<oci::Digest, std::list<Entry>::iterator> index_ HANSA_GUARDED_BY(mutex_);
  std::size_t bytes_ HANSA_GUARDED_BY(mutex_) = 0;
  std::shared_ptr<Accounting> accounting_;  // Shared because a body may outlive the cache.
};

}  // namespace hansa::registry
