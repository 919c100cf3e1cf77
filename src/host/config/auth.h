// The sections http.auth and http.accessControl.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/type_map.h"
#include "host/config/keys.h"
#include "registry/auth/certificate_method.h"
#include "registry/auth/policy.h"

namespace hansa::config {

// An OpenID provider or GitHub.
struct IdentityProvider {
  std::string key;        // Its name in http.auth.openid.providers, in lower case.
  std::string name;       // For the login page. May be empty.
  std::string issuer;     // Empty for GitHub.
  std::string client_id;  // Empty if it is in a file.
  bool allow_local_users = false;
};

struct Auth {
  std::string htpasswd;       // Path, or empty if unset.
  io::Duration fail_delay{};  // The pause before the answer to a wrong password or token.
  auth::CertificateSettings mtls;
  bool anonymous_fallback = false;
  bool push_only_to_namespaces = false;

  // Extensions state here which further kinds of login exist, because the core and other extensions depend on that.
  bool directory = false;  // LDAP.
  bool local_users = false;
  bool api_keys = false;
  bool browser_login = false;  // Whether there was a provider at the start. Only then can a reload change `providers`.
  std::vector<IdentityProvider> providers;
  bool workloads = false;
  bool token_server = false;
  std::string token_realm;  // These two are the challenge for tokens, or are both empty.
  std::string token_service;

  std::vector<std::string> files;  // A change to one of them causes a reload.
  TypeMap settings;                // Those of the extensions. A reload replaces all of them or none.

  // Returns true if clients can log in with a user name and a password or an API key.
  bool has_passwords() const;
  // Returns true if there is a way to log in other than a client certificate.
  bool has_methods() const;
  // Takes over from `fresh` what a reload can change. Any remaining difference needs a restart.
  void adopt_reloadable(const Auth& fresh);
};

// Returns the names of the configured sources of users, as http.auth.linkedSources spells them.
std::vector<std::string> user_sources_of(const Auth& auth, bool client_certificates);

// Reads the core's keys of http.auth. `client_certificates` tells whether the listener verifies such certificates.
Auth read_auth(const Keys& in, bool client_certificates);

// Reads http.accessControl. Returns null if it is absent or invalid.
std::shared_ptr<const auth::ConfiguredPolicy> read_policy(const Keys& in);

}  // namespace hansa::config
