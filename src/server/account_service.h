// AccountService adds sessions, API keys and rotating signing keys to the server, and runs their periodic work.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "accounts/housekeeping.h"
#include "accounts/management.h"
#include "api/accounts/browser_sessions.h"
#include "api/accounts/routes.h"
#include "io/scope.h"
#include "server/login_feature.h"

namespace hansa::server {

// Configure it after the features that check passwords, because it uses their directory.
class AccountService final : public LoginFeature {
 public:
  explicit AccountService(const LoginPorts& ports);

  Result<void> configure(const config::Config& config, auth::AuthSettings& settings) override;
  std::vector<api::Route> routes() override;
  void stop() override;

  api::BrowserSessions& browser_sessions() { return browsers_; }
  // Call it before the API is served.
  void set_end_session_url(api::EndSessionUrl url) { end_session_url_ = std::move(url); }

 private:
  void start_housekeeping();

  const LoginPorts ports_;
  accounts::Accounts& accounts_;
  accounts::Management management_;
  accounts::Housekeeping housekeeping_;
  api::BrowserSessions browsers_;
  api::EndSessionUrl end_session_url_;
  bool api_keys_ = false;
  std::unique_ptr<io::TaskScope> scope_;  // Null until a way to log in is configured.
};

}  // namespace hansa::server
