#include "app/server/account_service.h"

#include <algorithm>
#include <chrono>

#include "app/server/close_scope.h"
#include "app/server/login_rules.h"
#include "base/io/wait.h"
#include "extensions/accounts/api/methods.h"
#include "extensions/accounts/api/owner_sweep.h"
#include "extensions/accounts/times.h"
#include "host/node/components.h"

namespace hansa::server {
namespace {

constexpr io::Duration last_key_use_flush_limit = std::chrono::seconds(2);
constexpr io::Duration sweep_poll_interval = std::chrono::seconds(1);
constexpr io::Duration suspension_warning_interval = std::chrono::days(1);
constexpr io::Duration max_time_to_publish_users = std::chrono::minutes(1);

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
      browsers_(accounts_, ports.audit),
      requirement_(ports.node, ports.log) {}

api::UserSources AccountService::user_sources(const config::Http& http, const auth::AuthSettings& settings) {
  api::UserSources sources{
      .directory = settings.directory,
      .ask_provider = [this](std::string provider,
                             std::string token) { return ask_provider_(std::move(provider), std::move(token)); },
      .origins = config::user_sources_of(http.auth, http.client_certificates()),
      .links = {http.auth.linked_sources},
      .recheck_interval = http.auth.recheck_interval};
  for (const auto& provider : http.auth.openid.providers) {
    if (!provider.allow_local_users) continue;
    sources.links.push_back({std::string(accounts::htpasswd_origin), accounts::openid_origin(provider.key)});
  }
  return sources;
}

Result<void> AccountService::configure(const config::Config& config, auth::AuthSettings& settings) {
  const config::Auth& configured = config.http.auth;
  api_keys_ = configured.api_keys;
  browsers_.set_always_secure(configured.secure_session);
  // The node owns the keys, and outlives all requests.
  settings.signing_keys = std::shared_ptr<auth::SigningKeys>(std::shared_ptr<void>(), &accounts_.signing_keys());
  if (members() != nullptr) {
    HANSA_CHECK(requirement_.refresh());
    settings.logins_required = [this] { return requirement_.is_set(); };
  }
  const api::UserSources sources = user_sources(config.http, settings);
  const auto checks = std::make_shared<api::SourceChecks>(
      api::AccountPorts{accounts_.bindings(), ports_.users, ports_.clock, ports_.log, ports_.audit}, sources);
  next_ = std::make_shared<const Configured>(Configured{.checks = checks,
                                                        .names = std::make_shared<api::NameClaims>(checks),
                                                        .rules = login_rules_of(config.http),
                                                        .loaded = ports_.clock.wall(),
                                                        .max_key_lifetime = configured.max_key_lifetime,
                                                        .has_login = config.http.has_login()});
  settings.names = next_->names;
  settings.directory_has_local_names = sources.are_linked(accounts::htpasswd_origin, accounts::ldap_origin);
  settings.anonymous_fallback = configured.anonymous_fallback;
  if (!configured.has_passwords()) return {};

  const auto owners = std::make_shared<api::Owners>(ports_.users, sources, ports_.clock, ports_.log);
  const auto sessions = std::make_shared<api::SessionLogin>(accounts_.sessions(), browsers_, owners, ports_.log);
  const auto keys = api_keys_ ? std::make_shared<api::ApiKeyLogin>(accounts_.api_keys(), owners) : nullptr;
  settings.sessions = sessions;
  if (keys) settings.verifiers.push_back(keys);
  settings.resolver = std::make_shared<api::AccountResolver>(sessions, keys);
  return {};
}

void AccountService::commit() {
  accounts_.api_keys().set_max_lifetime(next_->max_key_lifetime);
  {
    const MutexLock lock(mutex_);
    current_ = next_;
  }
  io::Executor& executor = ports_.loops.executor(0);
  if (!scope_) {
    scope_ = std::make_unique<io::TaskScope>(executor);
    if (members() != nullptr)
      executor.post([this] { scope_->spawn("login requirement", requirement_.run(*members())); });
  }
  if (!next_->has_login || std::exchange(has_account_jobs_, true)) return;
  executor.post([this] {
    scope_->spawn("account housekeeping", housekeeping_.run());
    scope_->spawn("check the owners of credentials", sweep_loop());
  });
}

std::shared_ptr<const AccountService::Configured> AccountService::current() const {
  const MutexLock lock(mutex_);
  return current_;
}

const cluster::Membership* AccountService::members() const {
  const auto& cluster = ports_.node.components().cluster;
  return cluster ? &cluster->members : nullptr;
}

// This node's own record may be older than its settings, so the others are compared with those.
bool AccountService::members_share(const Configured& configured, const char* rule) const {
  if (members() == nullptr) return true;
  return std::ranges::all_of(members()->members(), [&](const cluster::MemberState& member) {
    const auto theirs = member.record.settings.find(rule);
    return member.id == members()->self() ||
           (theirs != member.record.settings.end() && theirs->second == configured.rules.at(rule));
  });
}

// Sweeps at each interval, after a reload, and when the last member has loaded the same users.
io::Task<void> AccountService::sweep_loop() {
  std::shared_ptr<const Configured> swept;
  bool agreed = false;
  io::MonotonicTime next_sweep;
  io::MonotonicTime next_warning;
  while (co_await io::sleep_for(sweep_poll_interval)) {
    const auto configured = current();
    const io::MonotonicTime now = ports_.clock.monotonic();
    const api::SweepOptions options{.agree_on_htpasswd = members_share(*configured, local_users_rule),
                                    .agree_on_ldap = members_share(*configured, directory_rule),
                                    .local_before_ms = accounts::unix_ms(
                                        std::max(configured->loaded, ports_.clock.wall() - max_time_to_publish_users)),
                                    .warn = now >= next_warning};
    const bool newly_agreed = !std::exchange(agreed, options.agree_on_htpasswd) && options.agree_on_htpasswd;
    if (configured == swept && !newly_agreed && now < next_sweep) continue;
    swept = configured;
    next_sweep = now + configured->checks->sources().recheck_interval;
    if (options.warn) next_warning = now + suspension_warning_interval;
    const auto done = co_await api::sweep_owners(accounts_.catalog(), *configured->checks, options);
    if (!done && done.error().code != ErrorCode::cancelled) {
      ports_.log.warn("failed to list the owners of sessions and API keys", {{"error", done.error().message}});
    }
  }
}

std::vector<api::Route> AccountService::routes() {
  return api::account_routes({.management = management_,
                              .browsers = browsers_,
                              .end_session_url = end_session_url_,
                              .checks = [this] { return current()->checks; },
                              .api_keys = api_keys_});
}

void AccountService::stop() {
  if (!scope_) return;
  close_and_wait(ports_.loops.executor(0), *scope_);
  scope_.reset();
  io::asio::run_and_wait(ports_.loops.executor(0), store_last_key_uses(accounts_.key_usage(), ports_.log));
}

}  // namespace hansa::server
