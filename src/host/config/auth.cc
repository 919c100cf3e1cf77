#include "host/config/auth.h"

#include <algorithm>
#include <cstdint>

#include "host/config/bearer.h"
#include "host/config/certificates.h"
#include "host/config/config.h"
#include "host/config/ldap.h"
#include "host/config/openid.h"
#include "host/config/reader.h"
#include "host/config/section.h"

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

io::Duration read_account_time(const Reader& in, const std::string& path, io::Duration least, Problems& problems) {
  const io::Duration time = in.duration(path);
  if (time >= least && time <= max_section_duration) return time;
  problems.error(path, "must be from " + format_duration(least) + " to " + format_duration(max_section_duration));
  return least;
}

std::vector<std::string> read_linked_sources(const Reader& in, const std::vector<std::string>& configured,
                                             Problems& problems) {
  const std::string path = "http.auth.linkedSources";
  std::vector<std::string> linked = in.texts(path);
  for (const std::string& source : linked) {
    if (std::ranges::count(configured, source) > 0) continue;
    std::string names;
    for (const std::string& name : configured) names += (names.empty() ? "; those are " : ", ") + name;
    problems.error(path, "names \"" + source + "\", which is not a configured source of users" + names);
  }
  if (linked.size() == 1) problems.warn(path, "has no effect with one source; name at least two, or remove it");
  std::ranges::sort(linked);
  return linked;
}

}  // namespace

std::vector<std::string> user_sources_of(const Auth& auth, bool client_certificates) {
  std::vector<std::string> sources;
  if (!auth.htpasswd.empty()) sources.emplace_back("htpasswd");
  if (auth.ldap) sources.emplace_back("ldap");
  if (client_certificates) sources.emplace_back("certificate");
  if (!auth.bearer.workloads.empty()) sources.emplace_back("workload");
  for (const openid::ProviderSettings& provider : auth.openid.providers) sources.push_back("openid:" + provider.key);
  return sources;
}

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
  max_key_lifetime = fresh.max_key_lifetime;
  recheck_interval = fresh.recheck_interval;
  linked_sources = fresh.linked_sources;
  anonymous_fallback = fresh.anonymous_fallback;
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
  out.bearer = read_bearer(in, out.has_passwords(), problems);  // It depends on the other methods.
  out.max_key_lifetime = read_account_time(in, "http.auth.apikeyMaxLifetime", {}, problems);
  out.recheck_interval = read_account_time(in, "http.auth.recheckInterval", std::chrono::seconds(1), problems);
  out.linked_sources = read_linked_sources(in, user_sources_of(out, http.client_certificates()), problems);
  out.anonymous_fallback = in.flag("http.auth.anonymousFallback");
  return out;
}

}  // namespace hansa::config
