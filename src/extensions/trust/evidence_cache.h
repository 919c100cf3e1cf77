// Remembers what was learnt from each signature manifest, up to a size. The least recently used entry goes first.
// Private to this module.
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "extensions/trust/claims.h"
#include "extensions/trust/judge.h"

namespace hansa::trust {

// The signatures in one manifest.
struct Examined {
  std::vector<Evidence> evidence;
  std::vector<Match> matches;  // One for each of `evidence`.
  bool truncated = false;
};

class EvidenceCache {
 public:
  explicit EvidenceCache(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  std::shared_ptr<const Examined> find(std::string_view key);  // Returns null if there is no entry.
  void put(std::string key, std::shared_ptr<const Examined> examined);
  std::size_t bytes() const;

 private:
  struct Entry {
    std::string key;
    std::shared_ptr<const Examined> examined;
    std::size_t bytes = 0;
  };
  void erase(std::list<Entry>::iterator entry) HANSA_REQUIRES(mutex_);

  const std::size_t max_bytes_;
  mutable Mutex mutex_;
  std::list<Entry> newest_first_ HANSA_GUARDED_BY(mutex_);
  std::unordered_map<std::string_view, std::list<Entry>::iterator> index_ HANSA_GUARDED_BY(mutex_);
  std::size_t bytes_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::trust
