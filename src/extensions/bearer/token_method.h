// Authenticates a request by a JWT in "Authorization: Bearer" (RFC 6750). The first issuer that accepts it decides.
//
// Verification needs no metadata, so it works the same on every node and without a quorum. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "base/memory_limit.h"
#include "base/mutex.h"
#include "extensions/bearer/token_issuer.h"
#include "registry/auth/method.h"

namespace hansa::bearer {

// Remembers verified tokens, so that a client pays for one signature check per token and not per request.
//
// The cache has two generations. When the newer one has used half of the memory, the older one is dropped. A token that
// is still in use is then simply verified again. Thread-safe.

inline constexpr std::size_t max_token_cache_bytes = 32 * MiB;

struct CachedToken {
  VerifiedToken verified;
  TokenIssuer* issuer = nullptr;
};

class TokenCache {
 public:
  explicit TokenCache(std::size_t max_bytes = max_token_cache_bytes) : max_bytes_(cache_size_within_limit(max_bytes)) {}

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

// Limits the wait for all issuers together.
inline constexpr io::Duration verification_timeout = std::chrono::milliseconds(4500);
inline constexpr std::size_t max_token_user_bytes = 1024;  // A user name is copied into logs and upload sessions.

// Requests with a token, by outcome.
struct TokenCounts {
  std::atomic<std::uint64_t> cached = 0;
  std::atomic<std::uint64_t> verified = 0;
  std::atomic<std::uint64_t> refused = 0;
  std::atomic<std::uint64_t> unavailable = 0;
};

class TokenMethod final : public auth::AuthMethod {
 public:
  // The references must outlive this object.
  TokenMethod(const io::Clock& clock, TokenCounts& counts, std::vector<std::shared_ptr<TokenIssuer>> issuers)
      : clock_(clock), counts_(counts), issuers_(std::move(issuers)) {}

  // Fails with ErrorCode::unavailable if no issuer accepts the token and one of them could not check it.
  io::Task<auth::Verdict> authenticate(const auth::Credentials& credentials) override;

 private:
  using Entry = std::shared_ptr<const CachedToken>;

  bool still_holds(const CachedToken& entry) const;
  io::Task<Result<Entry>> ask_issuers(std::string_view compact);
  Error count_failure(Error error);

  const io::Clock& clock_;
  TokenCounts& counts_;
  const std::vector<std::shared_ptr<TokenIssuer>> issuers_;
  TokenCache cache_;
};

}  // namespace hansa::bearer
