// Sessions and API keys as methods of the authentication chain (registry/auth/method.h). Every request checks its
// credential against the metadata store, so a revocation holds at once.
//
// Thread safety: all methods may be called concurrently. The references must outlive the objects.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "extensions/accounts/api/browser_sessions.h"
#include "extensions/accounts/api/owners.h"
#include "registry/auth/method.h"

namespace hansa::api {

class SessionLogin final : public auth::SessionMethod {
 public:
  SessionLogin(accounts::Sessions& sessions, BrowserSessions& browsers, std::shared_ptr<Owners> owners, Logger& log)
      : sessions_(sessions), browsers_(browsers), owners_(std::move(owners)), log_(log) {}

  io::Task<auth::Verdict> authenticate(const auth::Credentials& credentials) override;
  io::Task<Result<std::vector<std::string>>> start(const auth::Login& login,
                                                   const auth::Credentials& credentials) override;
  io::Task<auth::Verdict> by_id(std::string id, std::string client);

 private:
  accounts::Sessions& sessions_;
  BrowserSessions& browsers_;
  const std::shared_ptr<Owners> owners_;
  Logger& log_;
};

class ApiKeyLogin final : public auth::PasswordVerifier {
 public:
  ApiKeyLogin(accounts::ApiKeys& keys, std::shared_ptr<Owners> owners) : keys_(keys), owners_(std::move(owners)) {}

  io::Task<auth::Verdict> verify(const auth::UserPassword& sent) override;
  std::optional<auth::CheckLimits> limits() const override { return std::nullopt; }
  bool owns(const auth::UserPassword& sent) const override { return accounts::is_api_key(sent.password); }
  bool only_own_passwords() const override { return true; }
  io::Task<auth::Verdict> by_id(const auth::Identity& named);

 private:
  io::Task<auth::Verdict> admit(const accounts::Credential<accounts::ApiKeyRecord>& key, const std::string& user);

  accounts::ApiKeys& keys_;
  const std::shared_ptr<Owners> owners_;
};

// Checks the session or API key whose id is in auth::Identity::credential, without needing its secret.
class AccountResolver final : public auth::CredentialResolver {
 public:
  // `keys` is null if API keys are disabled.
  AccountResolver(std::shared_ptr<SessionLogin> sessions, std::shared_ptr<ApiKeyLogin> keys)
      : sessions_(std::move(sessions)), keys_(std::move(keys)) {}

  io::Task<auth::Verdict> resolve(const auth::Identity& named) override;

 private:
  const std::shared_ptr<SessionLogin> sessions_;
  const std::shared_ptr<ApiKeyLogin> keys_;
};

}  // namespace hansa::api
