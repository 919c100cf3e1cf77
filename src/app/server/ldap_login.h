// Connects http.auth.ldap to the chain.
#pragma once

#include "app/server/login_feature.h"
#include "extensions/ldap/directory.h"

namespace hansa::server {

// Fails if the credentials file, the authorities or the filter cannot be used. Contacts no server.
Result<void> check_ldap(const auth::LdapSettings& settings);

class LdapLogin final : public LoginFeature {
 public:
  explicit LdapLogin(const LoginPorts& ports) : ports_(ports) {}

  Result<void> configure(const config::Config& config, auth::AuthSettings& settings) override;
  void stop() override { workers_.pool.stop(); }

 private:
  const LoginPorts& ports_;
  auth::ldap::Workers workers_;
};

}  // namespace hansa::server
