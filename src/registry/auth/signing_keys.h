// The keys that sign Hansa's own tokens. Every node of a cluster knows the same keys. A token names its key, so that
// keys can rotate.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/io/task.h"
#include "base/key_ring.h"
#include "base/result.h"

namespace hansa::auth {

struct SigningKey {
  std::string id;  // Public. 1 to 64 characters of A-Z, a-z, 0-9, '-' and '_'.
  KeyRing secret;  // Each use derives a key of its own from it by HMAC.
  // By user, the time in milliseconds since 1970 up to which tokens have been revoked. May be null.
  std::shared_ptr<const std::map<std::string, std::int64_t>> revoked_until = nullptr;
};

// Thread-safe. Fails with unavailable if the keys cannot be read.
class SigningKeys {
 public:
  virtual ~SigningKeys() = default;
  // Returns the key for new signatures.
  virtual io::Task<Result<SigningKey>> current() = 0;
  // Returns nullopt for a key that is unknown or has been retired. `id` comes from an unverified token, so the lookup
  // counts against the limits of `client` (Credentials::client).
  virtual io::Task<Result<std::optional<SigningKey>>> find(std::string id, std::string client) = 0;
};

// One key that never rotates.
class FixedSigningKey final : public SigningKeys {
 public:
  explicit FixedSigningKey(SigningKey key) : key_(std::move(key)) {}
  io::Task<Result<SigningKey>> current() override { co_return key_; }
  io::Task<Result<std::optional<SigningKey>>> find(std::string id, std::string /*client*/) override {
    co_return id == key_.id ? std::optional(key_) : std::nullopt;
  }

 private:
  const SigningKey key_;
};

}  // namespace hansa::auth
