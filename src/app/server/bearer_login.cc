#include "app/server/bearer_login.h"

#include <algorithm>
#include <utility>

#include "app/server/system_ports.h"
#include "extensions/bearer/token_server_issuer.h"
#include "extensions/bearer/workload_issuer.h"
#include "net/cloud/exchange.h"
#include "net/http/curl/client.h"

namespace hansa::server {
namespace {

Error bearer_setting_error(const std::string& key, const Error& cause) {
  return make_error(ErrorCode::invalid, Subject::config, "http.auth.bearer." + key + ": " + cause.message);
}

Result<void> check_workload_files(io::Disk& disk, const bearer::WorkloadSettings& workload) {
  for (const auto& [key, path] :
       {std::pair{"oidc.certificateAuthorityFile", workload.ca_file}, {"oidc.tokenFile", workload.token_file}}) {
    if (path.empty()) continue;
    if (const auto text = cloud::read_credential_file_now(disk, path); !text) {
      return bearer_setting_error(key, text.error());
    }
  }
  return {};
}

Result<std::shared_ptr<bearer::ServerKeys>> keys_in_file(io::Disk& disk, const std::string& path) {
  const auto text = cloud::read_credential_file_now(disk, path);
  if (!text) return bearer_setting_error("cert", text.error());
  auto keys = bearer::fixed_keys(*text);
  if (!keys) return bearer_setting_error("cert", keys.error());
  return keys;
}

}  // namespace

Result<void> check_bearer_files(const bearer::Settings& settings) {
  const auto disk = io::asio::posix_disk();
  for (const auto& workload : settings.workloads) HANSA_CHECK(check_workload_files(*disk, workload));
  if (!settings.key_file.empty()) HANSA_CHECK(keys_in_file(*disk, settings.key_file));
  return {};
}

Result<void> BearerLogin::configure(const config::Config& config, auth::AuthSettings& settings) {
  const bearer::Settings& wanted = config.http.auth.bearer;
  HANSA_TRY(auto issuers, make_issuers(wanted));
  if (!issuers.empty()) {
    settings.token_methods.push_back(std::make_shared<bearer::TokenMethod>(ports_.clock, counts_, std::move(issuers)));
  }
  // As in zot, a password file alone keeps the Basic challenge.
  if (!wanted.realm.empty() && (wanted.accepts_tokens() || config.http.auth.api_keys)) {
    settings.token_service = auth::TokenService{.realm = wanted.realm, .service = wanted.service};
  }
  next_endpoint_ = make_endpoint(config.http.auth, settings);
  return {};
}

void BearerLogin::commit() {
  const MutexLock lock(mutex_);
  endpoint_ = std::move(next_endpoint_);
}

// The order is zot's: workloads first, and then the token server.
Result<std::vector<std::shared_ptr<bearer::TokenIssuer>>> BearerLogin::make_issuers(const bearer::Settings& wanted) {
  std::vector<std::shared_ptr<bearer::TokenIssuer>> issuers;
  for (const bearer::WorkloadSettings& workload : wanted.workloads) {
    HANSA_CHECK(check_workload_files(*disk_, workload));
    HANSA_TRY(bearer::ClaimMapper mapper, bearer::ClaimMapper::compile(workload.mapping));
    issuers.push_back(std::make_shared<bearer::WorkloadIssuer>(provider_for(bearer::issuer_options(workload)),
                                                               workload.audiences, std::move(mapper)));
  }
  if (wanted.has_token_server()) {
    HANSA_TRY(auto keys, wanted.secret ? keys_in_secret(*wanted.secret) : keys_in_file(*disk_, wanted.key_file));
    issuers.push_back(std::make_shared<bearer::TokenServerIssuer>(ports_.clock, wanted, std::move(keys)));
  }
  return issuers;
}

std::shared_ptr<jose::Issuer> BearerLogin::provider_for(const jose::IssuerOptions& options) {
  std::erase_if(providers_, [](const auto& provider) { return provider.expired(); });
  for (const auto& known : providers_) {
    if (auto provider = known.lock(); provider != nullptr && provider->options() == options) return provider;
  }
  auto provider = std::make_shared<jose::Issuer>(http_client(), ports_.clock, ports_.log, options, disk_.get());
  providers_.push_back(provider);
  return provider;
}

Result<std::shared_ptr<bearer::ServerKeys>> BearerLogin::keys_in_secret(const bearer::SecretSettings& secret) {
  if (auto known = secret_keys_.lock(); known != nullptr && secret == secret_) return known;
  const auto ports = system_driver_ports(http_client(), *disk_, ports_.clock, ports_.random, ports_.log);
  auto keys = bearer::secret_keys(ports, secret);
  if (!keys) return bearer_setting_error("awsSecretsManager", keys.error());
  secret_ = secret;
  secret_keys_ = *keys;
  return keys;
}

std::shared_ptr<const api::TokenEndpoint> BearerLogin::make_endpoint(const config::Auth& config,
                                                                     const auth::AuthSettings& settings) {
  const bearer::Settings& wanted = config.bearer;
  if (wanted.workloads.empty() && !wanted.upstream && (wanted.realm.empty() || !settings.has_passwords())) {
    return nullptr;
  }
  auto endpoint = std::make_shared<api::TokenEndpoint>();
  endpoint->realm = wanted.realm.empty() ? settings.realm : wanted.realm;
  bearer::ExchangeRules& rules = endpoint->rules;
  for (const bearer::WorkloadSettings& workload : wanted.workloads) {
    rules.workload_tokens.push_back({bearer::issuer_options(workload), workload.audiences});
  }
  for (const auto& provider : config.openid.providers) {
    if (provider.issuer.empty()) continue;
    // A client id in a file is not known here, so no token of that issuer is forwarded.
    const auto audiences =
        provider.credentials_file.empty() ? std::vector{provider.client_id} : std::vector<std::string>();
    rules.browser_tokens.push_back({{.issuer = provider.issuer}, audiences});
  }
  rules.is_local_user = [&users = ports_.users](const std::string& user) {
    return users.password_fingerprint(user).has_value();
  };
  endpoint->directory = settings.directory;
  rules.has_directory = settings.directory != nullptr;
  rules.has_upstream = wanted.upstream.has_value();
  if (wanted.upstream) endpoint->upstream = std::make_shared<bearer::UpstreamEndpoint>(http_client(), *wanted.upstream);
  return endpoint;
}

io::HttpClient& BearerLogin::http_client() {
  if (!http_) http_ = http::curl::make_client(ports_.loops);
  return *http_;
}

std::vector<api::Route> BearerLogin::routes() {
  return api::token_endpoint_routes([this] {
    const MutexLock lock(mutex_);
    return endpoint_;
  });
}

void BearerLogin::add_numbers(metrics::NodeNumbers& numbers) const {
  numbers.bearer_tokens = {{"cached", counts_.cached.load()},
                           {"verified", counts_.verified.load()},
                           {"refused", counts_.refused.load()},
                           {"unavailable", counts_.unavailable.load()}};
}

}  // namespace hansa::server
