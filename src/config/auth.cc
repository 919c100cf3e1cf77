#include "config/auth.h"

#include <cstdint>

#include "config/bearer.h"
#include "config/certificates.h"
#include "config/config.h"
#include "config/ldap.h"
#include "config/openid.h"
#include "config/reader.h"

namespace hansa::config {
namespace {

io::Duration read_fail_delay(const Reader& in, Problems& problems) {
  constexpr std::int64_t longest = 3600;
  const std::int64_t seconds = in.integer("http.auth.failDelay");
  if (seconds >= 0 && seconds <= longest) return std::chrono::seconds(seconds);
  problems.error("http.auth.failDelay", "must be from 0 to 3600 seconds");
  return {};
}

std::string read_htpasswd_path(const Reader& in, Problems& problems) {
  std::string path = in.text("http.auth.htpasswd.path");
  if (in.has("http.auth.htpasswd") && path.empty()) {
    problems.error("http.auth.htpasswd.path", "is missing; set it to the password file (htpasswd -B)");
  }
  return path;
}

}  // namespace

bool Auth::has_passwords() const {
  return !htpasswd.empty() || ldap || api_keys;
}

bool Auth::has_methods() const {
  return has_passwords() || bearer.accepts_tokens();
}

std::vector<std::string> Auth::watched_files() const {
  std::vector<std::string> files = {htpasswd};
  files.push_back(bearer.key_file);
  if (ldap) files.insert(files.end(), {ldap->credentials_file, ldap->ca_file});
  for (const openid::ProviderSettings& provider : openid.providers) {
    files.insert(files.end(), {provider.credentials_file, provider.key_file});
  }
  return files;
}

void Auth::adopt_reloadable(const Auth& fresh) {
  htpasswd = fresh.htpasswd;
  fail_delay = fresh.fail_delay;
  mtls = fresh.mtls;
  ldap = fresh.ldap;
  if (openid_routes) openid = fresh.openid;
  secure_session = fresh.secure_session;
  bearer = fresh.bearer;
}

Auth read_auth(const Reader& in, const Http& http, Problems& problems) {
  Auth out;
  out.htpasswd = read_htpasswd_path(in, problems);
  out.openid = read_openid(in, http, problems);
  out.openid_routes = !out.openid.providers.empty();
  // Registry clients cannot log in at an identity provider, so its users need API keys.
  out.api_keys = in.flag("http.auth.apikey") || !out.openid.providers.empty();
  out.secure_session = in.flag("http.auth.secureSession");
  out.fail_delay = read_fail_delay(in, problems);
  out.ldap = read_ldap(in, problems);
  if (out.api_keys && out.htpasswd.empty() && !out.ldap && out.openid.providers.empty()) {
    problems.warn("http.auth.apikey", "no user can create a key; configure htpasswd, ldap or openid in http.auth");
  }
  out.mtls = read_certificate_settings(in, http.client_certificates(), problems);
  out.bearer = read_bearer(in, out.has_passwords(), problems);  // Last, because it depends on the other methods.
  return out;
}

}  // namespace hansa::config
