#include "server/account_service.h"

#include <chrono>

#include "api/accounts/methods.h"
#include "io/wait.h"
#include "server/close_scope.h"

namespace hansa::server {
namespace {

constexpr io::Duration last_key_use_flush_limit = std::chrono::seconds(2);

api::UserSources user_sources(const config::Http& http, const auth::AuthSettings& settings) {
  api::UserSources sources{.directory = settings.directory, .certificates = http.client_certificates()};
  for (const auto& provider : http.auth.openid.providers) {
    sources.openid_origins.push_back(accounts::openid_origin(provider.key));
  }
  return sources;
}

io::Task<void> store_last_key_uses(accounts::KeyUsage& usage, Logger& log) {
  const auto stored = co_await io::with_deadline(last_key_use_flush_limit, usage.flush());
  if (!stored) log.info("failed to save when API keys were last used", {{"error", stored.error().message}});
}

}  // namespace

AccountService::AccountService(const LoginPorts& ports)
    : ports_(ports),
      accounts_(ports.node.accounts()),
      management_(accounts_, ports.audit),
      housekeeping_(accounts_, ports.node.metadata(), ports.log, ports.audit),
      browsers_(accounts_, ports.audit) {}

Result<void> AccountService::configure(const config::Config& config, auth::AuthSettings& settings) {
  const config::Auth& configured = config.http.auth;
  api_keys_ = configured.api_keys;
  browsers_.set_always_secure(configured.secure_session);
  // The node owns the keys, and outlives all requests.
  settings.signing_keys = std::shared_ptr<auth::SigningKeys>(std::shared_ptr<void>(), &accounts_.signing_keys());
  if (config.http.has_login()) start_housekeeping();
  if (!configured.has_passwords()) return {};

  const auto owners =
      std::make_shared<api::Owners>(ports_.users, user_sources(config.http, settings), ports_.clock, ports_.log);
  const auto sessions = std::make_shared<api::SessionLogin>(accounts_.sessions(), browsers_, owners);
  const auto keys = api_keys_ ? std::make_shared<api::ApiKeyLogin>(accounts_.api_keys(), owners) : nullptr;
  settings.sessions = sessions;
  if (keys) settings.verifiers.push_back(keys);
  settings.resolver = std::make_shared<api::AccountResolver>(sessions, keys);
  return {};
}

void AccountService::start_housekeeping() {
  if (scope_) return;
  io::Executor& executor = ports_.loops.executor(0);
  scope_ = std::make_unique<io::TaskScope>(executor);
  executor.post([this] { scope_->spawn("account housekeeping", housekeeping_.run()); });
}

std::vector<api::Route> AccountService::routes() {
  return api::account_routes(
      {.management = management_, .browsers = browsers_, .end_session_url = end_session_url_, .api_keys = api_keys_});
}

void AccountService::stop() {
  if (!scope_) return;
  close_and_wait(ports_.loops.executor(0), *scope_);
  scope_.reset();
  io::asio::run_and_wait(ports_.loops.executor(0), store_last_key_uses(accounts_.key_usage(), ports_.log));
}

}  // namespace hansa::server
