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
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "extensions/bearer/token_cache.h"
#include "extensions/bearer/token_issuer.h"
#include "registry/auth/method.h"

namespace hansa::bearer {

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
