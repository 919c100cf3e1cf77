// Remembers what was learnt from each signature manifest, up to a size. The least recently used entry goes first.
// Private to this module.
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/lru.h"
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
  explicit EvidenceCache(std::size_t max_bytes) : entries_({.weight = max_bytes}) {}

  // Returns null if there is no entry.
  std::shared_ptr<const Examined> find(const std::string& key) { return entries_.find(key); }
  void put(std::string key, std::shared_ptr<const Examined> examined);
  std::size_t bytes() const { return entries_.weight(); }

 private:
  LruCache<std::string, const Examined> entries_;
};

}  // namespace hansa::trust
