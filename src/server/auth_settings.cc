#include "server/auth_settings.h"

#include <fstream>
#include <sstream>

#include "base/bytes.h"

namespace hansa::server {
namespace {

constexpr std::size_t max_htpasswd = 16 * MiB;

}  // namespace

Result<auth::Htpasswd> read_htpasswd(const std::string& path) {
  std::ifstream stream(path, std::ios::binary);
  std::ostringstream text;
  if (stream.is_open() && stream.peek() != std::ifstream::traits_type::eof()) text << stream.rdbuf();
  if (!stream.is_open() || stream.bad() || text.str().size() > max_htpasswd) {
    return make_error(ErrorCode::io, Subject::config,
                      "http.auth.htpasswd.path: cannot read " + path + "; check that the file exists and is readable");
  }
  return auth::Htpasswd::parse(text.str());
}

Result<auth::AuthSettings> auth_settings(const config::Config& config, Logger& log) {
  auth::AuthSettings settings;
  settings.realm = config.http.realm;
  settings.fail_delay = config.http.fail_delay;
  settings.client_certificates = config.http.client_certificates();
  settings.policy = config.http.policy;
  const std::string& path = config.http.htpasswd;
  if (path.empty()) return settings;
  HANSA_TRY(settings.users, read_htpasswd(path));
  for (const auto& warning : settings.users->warnings())
    log.warn("htpasswd file warning", {{"path", path}, {"warning", warning}});
  return settings;
}

}  // namespace hansa::server
