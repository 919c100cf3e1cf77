// NameClaims decides whether a login may have its name, and binds the name to it. A name belongs to one source at a
// time unless the configuration links sources, and the names of the htpasswd file are reserved. A name moves only when
// its former subject is gone, whose sessions and keys are revoked first.
//
// Thread safety: all methods may be called concurrently.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "extensions/accounts/api/source_checks.h"

namespace hansa::api {

// After the metadata store has failed to bind a name, requests with unbound names do not wait for it for this long.
inline constexpr io::Duration binding_backoff = std::chrono::seconds(10);

struct NameClaim {
  std::string user;
  std::string origin;
  std::string subject = {};
  bool has_verified_address = false;  // See openid::User.
  auth::RefreshToken refresh = {};
};

class NameClaims final : public auth::NameRegistry {
 public:
  explicit NameClaims(std::shared_ptr<SourceChecks> checks) : checks_(std::move(checks)) {}

  // Checks the name for each request, and commits a binding only if there is none yet. Fails with unauthenticated if
  // the name is taken. If the binding cannot be stored, a name that is free in the local view is admitted without one,
  // so that pulls continue during an outage (P6).
  io::Task<Result<void>> claim(const auth::Login& login) override;
  // Binds the name after a login at an identity provider. Fails with unauthenticated if it is taken.
  io::Task<Result<void>> claim_for_provider(NameClaim claim);

 private:
  Result<void> check_not_reserved(const std::string& user, const std::string& origin) const;
  io::Task<Result<void>> bind(const NameClaim& claim);
  io::Task<Result<bool>> is_gone(const NameClaim& claim, const std::string& origin, const accounts::Binding& binding);

  const std::shared_ptr<SourceChecks> checks_;
  std::atomic<io::Duration> retry_from_ = io::Duration::min();  // Boot time.
};

}  // namespace hansa::api
