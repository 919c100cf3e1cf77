// Manifest bodies by digest, the ones used last, within a number of bytes of memory. Content-addressed, so nothing ever
// goes stale: whether a manifest exists is asked of the catalog each time. Those that it no longer keeps live on with
// whoever sends them, and clients may read slowly: they are bounded too, and so is what one client may have of large
// ones. Thread-safe.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <unordered_map>

#include "base/bytes.h"
#include "base/result.h"
#include "base/per_client_quota.h"
#include "oci/digest.h"
#include "base/mutex.h"

namespace hansa::registry {

inline constexpr std::size_t max_lent_bodies = 64 * MiB;  // beside what the cache keeps; as much again for small ones
inline constexpr std::size_t small_body = 256 * KiB;      // nearly all are

class BodyCache {
 public:
  explicit BodyCache(std::size_t max_bytes)
      : max_bytes_(max_bytes), loans_(std::make_shared<Loans>(max_bytes + max_lent_bodies)) {}
  std::shared_ptr<const std::string> find(const oci::Digest& digest);
  void insert(const oci::Digest& digest, std::shared_ptr<const std::string> body);
  // Room for a body that is read now for `client` (empty: for nobody outside); it counts as long as anybody has it.
  // too_many: there is none for the moment.
  Result<std::shared_ptr<std::string>> make(std::size_t size, std::string client);

 private:
  struct Loans {
    explicit Loans(std::size_t total) : of_clients(share_of_one(total), total) {}
    bool take(const std::string& client, std::size_t size, std::size_t most);
    void give_back(const std::string& client, std::size_t size);
    Mutex mutex;
    std::size_t bytes = 0;
    PerClientQuota of_clients;
  };
  static std::size_t weight_of(const std::string& body);  // what it takes in memory
  struct Entry {
    oci::Digest digest;
    std::shared_ptr<const std::string> body;
  };
  std::size_t max_bytes_;
  Mutex mutex_;
  std::list<Entry> newest_first_;
  std::unordered_map<oci::Digest, std::list<Entry>::iterator> index_;
  std::size_t bytes_ = 0;
  std::shared_ptr<Loans> loans_;  // whoever sends a body may outlive the cache
};

}  // namespace hansa::registry
