// The interface to a server whose tokens Hansa accepts. Implementations are thread-safe.
#pragma once

#include <memory>

#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/result.h"
#include "net/jose/token.h"
#include "registry/auth/method.h"

namespace hansa::bearer {

// Identifies one version of an issuer's keys. Only its address matters.
using KeyVersion = std::shared_ptr<const void>;

// What a token proves. It holds until `valid_until`, provided that the issuer's keys do not change.
struct VerifiedToken {
  auth::Login login;
  std::shared_ptr<const auth::AccessPolicy> catalog_policy = nullptr;  // If set, it applies to the catalog instead.
  io::WallTime valid_until = {};
  KeyVersion keys = nullptr;
};

class TokenIssuer {
 public:
  virtual ~TokenIssuer() = default;
  // Returns false if a token with these claims cannot be from this issuer.
  virtual bool may_have_issued(const jose::Claims& claims) const = 0;
  // Fails with ErrorCode::unauthenticated, or with unavailable if the keys have never been fetched. `token` must
  // outlive the task.
  virtual io::Task<Result<VerifiedToken>> verify(const jose::Token& token) = 0;
  // Returns the version that verify() would use, or null if it would fetch the keys first.
  virtual KeyVersion key_version() = 0;
};

}  // namespace hansa::bearer
