// The section http.auth. Each way of logging in has one member here and a reader in a file of its own.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/io/time.h"
#include "extensions/bearer/settings.h"
#include "extensions/openid/settings.h"
#include "registry/auth/certificate_settings.h"
#include "registry/auth/ldap_settings.h"

namespace hansa::config {

class Reader;
struct Problems;
struct Http;

struct Auth {
  std::string htpasswd;  // Path, or empty if unset.
  io::Duration fail_delay{};
  auth::CertificateSettings mtls;
  std::optional<auth::LdapSettings> ldap;
  openid::Settings openid;
  bool openid_routes = false;  // Whether there was a provider at the start. Only then can a reload change `openid`.
  bool api_keys = false;
  bool secure_session = false;  // Cookies are restricted to HTTPS even if the request does not appear to use it.
  bearer::Settings bearer;
  io::Duration max_key_lifetime{};  // 0 is unlimited.
  io::Duration recheck_interval = std::chrono::minutes(10);
  std::vector<std::string> linked_sources;  // Sorted.
  bool anonymous_fallback = false;

  // Returns true if clients can log in with a user name and a password or an API key.
  bool has_passwords() const;
  // Returns true if there is a way to log in other than a client certificate.
  bool has_methods() const;
  // Returns the files whose changes cause a reload.
  std::vector<std::string> watched_files() const;
  // Takes over from `fresh` what a reload can change. Any remaining difference needs a restart.
  void adopt_reloadable(const Auth& fresh);

  bool operator==(const Auth&) const = default;
};

// Returns the names of the configured sources of users, as http.auth.linkedSources and extensions/accounts/records.h spell them.
std::vector<std::string> user_sources_of(const Auth& auth, bool client_certificates);

// `http` holds the other settings of the section http, except for the policy.
Auth read_auth(const Reader& in, const Http& http, Problems& problems);

}  // namespace hansa::config
