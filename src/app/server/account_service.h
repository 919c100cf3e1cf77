// AccountService adds sessions, API keys, the ownership of names and rotating signing keys to the server, and runs
// their periodic work.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "app/server/login_feature.h"
#include "app/server/login_requirement.h"
#include "base/io/scope.h"
#include "base/mutex.h"
#include "extensions/accounts/api/browser_sessions.h"
#include "extensions/accounts/api/name_claims.h"
#include "extensions/accounts/api/routes.h"
#include "extensions/accounts/housekeeping.h"
#include "extensions/accounts/management.h"

namespace hansa::server {

// Configure it after the features that check passwords, because it uses their directory.
class AccountService final : public LoginFeature {
 public:
  explicit AccountService(const LoginPorts& ports);

  Result<void> configure(const config::Config& config, auth::AuthSettings& settings) override;
  void commit() override;
  std::vector<api::Route> routes() override;
  void stop() override;

  api::BrowserSessions& browser_sessions() { return browsers_; }
  std::shared_ptr<api::NameClaims> names() const { return current()->names; }  // Thread-safe after commit().
  // Call these before the first commit().
  void set_end_session_url(api::EndSessionUrl url) { end_session_url_ = std::move(url); }
  void set_ask_provider(auth::AskProvider ask) { ask_provider_ = std::move(ask); }

 private:
  // What one version of the configuration yields.
  struct Configured {
    std::shared_ptr<api::SourceChecks> checks;
    std::shared_ptr<api::NameClaims> names;
    std::map<std::string, std::string> rules;  // See login_rules_of().
    io::WallTime loaded;
    io::Duration max_key_lifetime{};
    bool has_login = false;
  };
  std::shared_ptr<const Configured> current() const;
  api::UserSources user_sources(const config::Http& http, const auth::AuthSettings& settings);
  const cluster::Membership* members() const;  // Null on a single node.
  bool members_share(const Configured& configured, const char* rule) const;
  io::Task<void> sweep_loop();

  const LoginPorts ports_;
  accounts::Accounts& accounts_;
  accounts::Management management_;
  accounts::Housekeeping housekeeping_;
  api::BrowserSessions browsers_;
  LoginRequirement requirement_;
  api::EndSessionUrl end_session_url_;
  auth::AskProvider ask_provider_;
  bool api_keys_ = false;
  bool has_account_jobs_ = false;
  std::shared_ptr<const Configured> next_;  // From configure() to commit().
  mutable Mutex mutex_;
  std::shared_ptr<const Configured> current_ HANSA_GUARDED_BY(mutex_);
  std::unique_ptr<io::TaskScope> scope_;  // Null until the first commit().
};

}  // namespace hansa::server
