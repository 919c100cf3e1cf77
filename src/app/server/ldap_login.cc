#include "app/server/ldap_login.h"

#include <utility>

#include "host/config/ldap.h"

namespace hansa::server {

Result<void> check_ldap(const auth::LdapSettings& settings) {
  HANSA_CHECK(config::load_ldap_account(settings.credentials_file));
  return auth::ldap::check_settings(settings);
}

Result<void> LdapLogin::configure(const config::Config& config, auth::AuthSettings& settings) {
  const auto& ldap = config.http.auth.ldap;
  if (!ldap) return {};
  HANSA_TRY(auto searcher, config::load_ldap_account(ldap->credentials_file));
  HANSA_TRY(const auto directory,
            auth::ldap::Directory::open(*ldap, std::move(searcher), workers_, ports_.clock, ports_.log));
  settings.verifiers.push_back(directory);
  settings.directory = directory;
  return {};
}

}  // namespace hansa::server
