// OpenidLogin connects the browser login (http.auth.openid) to the server.
#pragma once

#include <memory>
#include <vector>

#include "app/server/account_service.h"
#include "app/server/login_feature.h"
#include "base/io/http_client.h"
#include "base/mutex.h"
#include "extensions/openid/relying_party.h"

namespace hansa::server {

// Reads the files that the providers' settings name. Blocks. An error names the configuration key.
Result<std::vector<openid::Registration>> read_openid_registrations(const openid::Settings& settings);

class OpenidLogin final : public LoginFeature {
 public:
  // `accounts` must be configured before this feature. Both arguments must outlive every request.
  OpenidLogin(const LoginPorts& ports, AccountService& accounts) : ports_(ports), accounts_(accounts) {}

  Result<void> configure(const config::Config& config, auth::AuthSettings& settings) override;
  void commit() override;
  std::vector<api::Route> routes() override;

 private:
  std::shared_ptr<openid::RelyingParty> party() const;

  const LoginPorts& ports_;
  AccountService& accounts_;
  bool has_login_page_ = false;
  std::unique_ptr<io::HttpClient> http_;              // Null if no provider was ever configured.
  std::shared_ptr<openid::RelyingParty> next_party_;  // From configure() to commit().
  mutable Mutex mutex_;
  std::shared_ptr<openid::RelyingParty> party_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::server
