// Asks the configured methods in zot's order: a Bearer token, a Basic password, a session cookie, a client certificate,
// and last the anonymous policy. The first method that recognizes the credentials decides. An Authorization field that
// no method recognizes is never treated as anonymous.
//
// A request keeps the settings that were in force when it arrived.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/random.h"
#include "base/log.h"
#include "base/mutex.h"
#include "registry/auth/audit.h"
#include "registry/auth/authenticator.h"
#include "registry/auth/settings.h"

namespace hansa::auth {

// Thread-safe. `clock` and `log` must outlive it.
class Chain final : public Authenticator, public UserDirectory {
 public:
  Chain(io::Clock& clock, io::Random& random, Logger& log, Audit audit, AuthSettings settings);

  // Replaces all settings atomically and forgets the cached passwords. Call it from one thread at a time.
  void replace(AuthSettings settings);

  io::Task<Result<Admission>> authenticate(const Credentials& credentials) override;
  bool enabled() const override;
  // Returns true if there is no method although AuthSettings::logins_required demands one.
  bool refuses_all() const;
  std::string challenge(const Credentials& credentials, Refusal refusal) const override;
  io::Task<Result<IssuedToken>> issue_token(const Admission& caller, std::vector<std::string> scopes) override;

  std::vector<std::string> configured_groups(const std::string& user) const override;
  std::optional<std::string> password_fingerprint(const std::string& user) const override;
  io::WallTime reassigned_at(const std::string& user) const override;
  bool is_listed_in_policy(const std::string& user) const override;

 private:
  class Methods;  // One version of the settings, and the methods that were built from it.

  std::shared_ptr<Methods> current() const;

  io::Clock& clock_;
  Logger& log_;
  const Audit audit_;
  const std::string key_;  // A secret of this process.
  mutable Mutex mutex_;
  std::shared_ptr<Methods> current_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::auth
