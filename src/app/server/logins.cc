#include "app/server/logins.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <sstream>
#include <utility>

#include "app/server/account_service.h"
#include "app/server/bearer_login.h"
#include "app/server/ldap_login.h"
#include "app/server/openid_login.h"
#include "base/bytes.h"
#include "host/api/external_url.h"
#include "host/api/token.h"
#include "registry/auth/certificate_method.h"

namespace hansa::server {
namespace {

constexpr std::size_t max_htpasswd = 16 * MiB;

// Returns the settings that need no feature.
Result<auth::AuthSettings> core_settings(const config::Http& http, const LoginPorts& ports) {
  auth::AuthSettings settings;
  settings.realm = http.realm;
  settings.fail_delay = http.auth.fail_delay;
  settings.policy = http.policy;
  if (const std::string_view origin = api::origin_of(http.external_url); !origin.empty()) {
    settings.own_token_service = auth::TokenService{.realm = http.external_url + std::string(api::token_path),
                                                    .service = std::string(origin.substr(origin.find("//") + 2))};
  }
  if (http.client_certificates()) {
    HANSA_TRY(settings.certificates, auth::make_certificate_method(http.auth.mtls));
  }
  if (const std::string& path = http.auth.htpasswd; !path.empty()) {
    HANSA_TRY(settings.users, read_htpasswd(path));
    for (const auto& warning : settings.users->warnings()) {
      ports.log.warn("htpasswd file warning", {{"path", path}, {"warning", warning}});
    }
  }
  return settings;
}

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

Logins::Logins(io::Clock& clock, io::Random& random, io::asio::EventLoops& loops, Logger& log, Logger* audit,
               node::Node& node)
    : chain_(clock, random, log, auth::Audit(audit), {}),
      ports_{.clock = clock,
             .random = random,
             .loops = loops,
             .log = log,
             .audit = auth::Audit(audit),
             .node = node,
             .users = chain_} {
  make_features();
}

// Features are configured in this order, so a later one can use what an earlier one put into the settings.
void Logins::make_features() {
  features_.push_back(std::make_unique<LdapLogin>(ports_));
  auto accounts = std::make_unique<AccountService>(ports_);
  auto browser_login = std::make_unique<OpenidLogin>(ports_, *accounts);
  features_.push_back(std::move(accounts));
  features_.push_back(std::move(browser_login));
  features_.push_back(std::make_unique<BearerLogin>(ports_));  // Last, because it asks which verifiers exist.
}

Result<void> Logins::configure(const config::Config& config) {
  HANSA_TRY(auth::AuthSettings settings, core_settings(config.http, ports_));
  for (const auto& feature : features_) HANSA_CHECK(feature->configure(config, settings));
  if (config.http.has_login() && !settings.has_methods()) {
    return make_error(ErrorCode::internal, "authentication is configured, but no method was built");
  }
  chain_.replace(std::move(settings));
  for (const auto& feature : features_) feature->commit();
  return {};
}

std::vector<api::Route> Logins::routes() {
  std::vector<api::Route> all;
  for (const auto& feature : features_) std::ranges::move(feature->routes(), std::back_inserter(all));
  return all;
}

void Logins::add_numbers(metrics::NodeNumbers& numbers) const {
  for (const auto& feature : features_) feature->add_numbers(numbers);
}

void Logins::stop() {
  for (auto feature = features_.rbegin(); feature != features_.rend(); ++feature) (*feature)->stop();
}

}  // namespace hansa::server
