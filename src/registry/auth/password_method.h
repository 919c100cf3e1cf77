// Authenticates the Basic scheme by asking verifiers in order, each behind its own cache and limit. Wrong passwords are
// never cached.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "registry/auth/audit.h"
#include "registry/auth/check_limiter.h"
#include "registry/auth/method.h"
#include "registry/auth/password_cache.h"

namespace hansa::auth {

// Thread-safe. `clock` must outlive it.
class PasswordMethod final : public AuthMethod {
 public:
  // `key` is the secret under which passwords are cached.
  PasswordMethod(const std::vector<std::shared_ptr<PasswordVerifier>>& verifiers, io::Clock& clock, std::string key,
                 Audit audit);

  // Returns nullopt for another scheme, or if there are no verifiers. Audits each check, but not each use of the cache.
  io::Task<Verdict> authenticate(const Credentials& credentials) override;

 private:
  struct Step {
    std::shared_ptr<PasswordVerifier> verifier;
    std::unique_ptr<PasswordCache> cache;  // Null if the verifier has no limits, as is the limiter.
    std::unique_ptr<CheckLimiter> limiter;
  };
  struct Attempt {
    UserPassword sent;
    std::string cache_key;
    const Credentials& credentials;
  };

  io::Task<Verdict> ask_verifiers(const Attempt& attempt);
  io::Task<Verdict> ask(Step& step, const Attempt& attempt);
  io::Task<Verdict> verify_and_cache(Step& step, const Attempt& attempt);

  std::vector<Step> steps_;
  io::Clock& clock_;
  const std::string key_;
  const Audit audit_;
};

}  // namespace hansa::auth
