// Remembers verified tokens, so that a client pays for one signature check per token and not per request.
//
// The cache has two generations. When the newer one has used half of the memory, the older one is dropped. A token that
// is still in use is then simply verified again. Thread-safe.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <unordered_map>

#include "base/bytes.h"
#include "base/mutex.h"
#include "extensions/bearer/token_issuer.h"

namespace hansa::bearer {

inline constexpr std::size_t max_token_cache_bytes = 32 * MiB;

struct CachedToken {
  VerifiedToken verified;
  TokenIssuer* issuer = nullptr;
};

class TokenCache {
 public:
  explicit TokenCache(std::size_t max_bytes = max_token_cache_bytes) : max_bytes_(max_bytes) {}

  // `hash` is the SHA-256 of the whole token. Returns null if it is unknown. The caller checks the entry's validity.
  std::shared_ptr<const CachedToken> find(const std::string& hash) const;
  // `token_bytes` is the token's size, from which the memory of the entry is estimated.
  void add(std::string hash, std::size_t token_bytes, std::shared_ptr<const CachedToken> entry);

 private:
  using Generation = std::unordered_map<std::string, std::shared_ptr<const CachedToken>>;

  const std::size_t max_bytes_;
  mutable Mutex mutex_;
  Generation newer_ HANSA_GUARDED_BY(mutex_);
  Generation older_ HANSA_GUARDED_BY(mutex_);
  std::size_t newer_bytes_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace hansa::bearer
