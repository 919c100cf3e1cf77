#include <utility>

#include "catalog/jobs/runner.h"
#include "extensions/accounts/api/operations.h"
#include "extensions/accounts/node_part.h"
#include "extensions/accounts/setup/account_service.h"
#include "extensions/accounts/setup/commands.h"
#include "extensions/accounts/setup/config.h"
#include "host/api/admin/openapi.h"
#include "host/server/extension.h"

namespace hansa::server {
namespace {

constexpr io::Duration last_key_use_flush_limit = std::chrono::seconds(2);
// For which a start or a reload waits until its effect on API keys is stored. The sweep goes on afterwards.
constexpr io::Duration max_wait_for_keys = std::chrono::seconds(3);
constexpr io::Duration sweep_poll_interval = std::chrono::seconds(1);
constexpr io::Duration failed_sweep_interval = std::chrono::seconds(10);
constexpr io::Duration suspension_warning_interval = std::chrono::days(1);
constexpr io::Duration max_time_to_publish_users = std::chrono::minutes(1);

io::Task<void> store_last_key_uses(accounts::KeyUsage& usage, Logger& log) {
  const auto stored = co_await io::with_deadline(last_key_use_flush_limit, usage.flush());
  if (!stored) log.info("failed to save when API keys were last used", {{"error", stored.error().message}});
}

Result<void> configure_accounts_node(const config::Config&, const SystemPorts*, node::Options& options) {
  accounts::add_to(options);
  return {};
}

void declare_accounts_keys(const config::Config& config, Agreement& keys) {
  const auto& settings = config.http.auth.settings.get<config::Accounts>();
  const auto lifetime = settings.max_key_lifetime.count();
  keys.rule_of_format_1("http.auth.linkedSources", fingerprint_of_values(settings.linked_sources))
      .covers("http.auth", {"linkedSources"});
  keys.rule_of_format_1("http.auth.apikeyMaxLifetime", lifetime == 0 ? "" : fingerprint_of_values(lifetime))
      .covers("http.auth", {"apikeyMaxLifetime"});
  keys.shared("http.auth", {"recheckInterval", "secureSession"});
}

void add_accounts_operations(api::OpenApi& document) {
  using namespace operations;
  document.add(list_own_sessions, revoke_own_session, list_own_api_keys, create_api_key, revoke_own_api_key,
               list_all_sessions, revoke_sessions, list_all_api_keys, revoke_api_keys, list_signing_keys,
               rotate_signing_key, release_name, allow_anonymous);
}

}  // namespace

AccountService::AccountService(Host& host)
    : host_(host),
      accounts_(accounts::of(host.node)),
      management_(accounts_, host.audit),
      housekeeping_(accounts_, host.log, host.audit),
      browsers_(accounts_, host.audit),
      requirement_(host.node, host.log) {
  host.services.set(this);
}

api::UserSources AccountService::user_sources(const config::Http& http, const auth::AuthSettings& settings) {
  const auto& configured = http.auth.settings.get<config::Accounts>();
  api::UserSources sources{
      .directory = settings.directory,
      .ask_provider = [this](std::string provider,
                             std::string token) { return ask_provider_(std::move(provider), std::move(token)); },
      .origins = config::user_sources_of(http.auth, http.client_certificates()),
      .links = {configured.linked_sources},
      .recheck_interval = configured.recheck_interval};
  if (settings.users) sources.file_names = std::make_shared<const auth::Htpasswd::Names>(settings.users->names());
  for (const auto& provider : http.auth.providers) {
    if (!provider.allow_local_users) continue;
    sources.links.push_back({std::string(accounts::htpasswd_origin), accounts::openid_origin(provider.key)});
  }
  return sources;
}

Result<void> AccountService::prepare_logins(const config::Config& config, auth::AuthSettings& settings) {
  const config::Auth& configured = config.http.auth;
  const auto& own = configured.settings.get<config::Accounts>();
  api_keys_ = configured.api_keys;
  browsers_.set_always_secure(own.secure_session);
  // The node owns the keys, and outlives all requests.
  settings.signing_keys = std::shared_ptr<auth::SigningKeys>(std::shared_ptr<void>(), &accounts_.signing_keys());
  HANSA_RETURN_IF_ERROR(requirement_.refresh());
  settings.logins_required = [this] { return requirement_.is_set(); };
  const api::UserSources sources = user_sources(config.http, settings);
  const auto checks = std::make_shared<api::SourceChecks>(
      api::AccountPorts{accounts_.bindings(), host_.users, host_.clock, host_.log, host_.audit}, sources);
  next_ = std::make_shared<const Configured>(Configured{.checks = checks,
                                                        .names = std::make_shared<api::NameClaims>(checks),
                                                        .rules = all_rules_of(config),
                                                        .loaded = host_.clock.wall(),
                                                        .max_key_lifetime = own.max_key_lifetime,
                                                        .has_login = config.http.has_login()});
  settings.names = next_->names;
  settings.directory_has_local_names = sources.are_linked(accounts::htpasswd_origin, accounts::ldap_origin);

  if (!configured.has_passwords()) return {};

  const auto owners = std::make_shared<api::Owners>(host_.users, sources, host_.clock, host_.log);
  const auto sessions = std::make_shared<api::SessionLogin>(accounts_.sessions(), browsers_, owners, host_.log);
  const auto keys = api_keys_ ? std::make_shared<api::ApiKeyLogin>(accounts_.api_keys(), owners) : nullptr;
  settings.sessions = sessions;
  if (keys) settings.verifiers.push_back(keys);
  settings.resolver = std::make_shared<api::AccountResolver>(sessions, keys);
  return {};
}

void AccountService::commit_logins() {
  {
    const MutexLock lock(mutex_);
    current_ = next_;
  }
  io::Executor& executor = host_.loops.executor(0);
  if (!scope_) scope_ = std::make_unique<io::TaskScope>(executor);
  follow_requirement();
  // The process may end before the next sweep.
  if (const auto stored = wait_for_result(executor, io::with_deadline(max_wait_for_keys, apply_to_keys(next_)));
      !stored) {
    host_.log.info("has not yet applied the settings to all API keys", {{"error", stored.error().message}});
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
  const auto& cluster = host_.node.components().cluster;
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

api::SweepOptions AccountService::sweep_options(const Configured& configured) const {
  return {.agree_on_htpasswd = members_share(configured, local_users_rule),
          .agree_on_ldap = members_share(configured, directory_rule),
          .agree_on_passwords = members_share(configured, local_passwords_rule),
          .local_before_ms = io::unix_ms(std::max(configured.loaded, host_.clock.wall() - max_time_to_publish_users))};
}

// A shorter lifetime holds at once. A longer one waits until the keys have the expiry of the earlier one.
io::Task<Result<void>> AccountService::apply_to_keys(std::shared_ptr<const Configured> configured) {
  accounts::ApiKeys& keys = accounts_.api_keys();
  const io::Duration limit = configured->max_key_lifetime;
  const io::Duration none = io::Duration::zero();
  if (limit != none && (keys.max_lifetime() == none || limit < keys.max_lifetime())) keys.set_max_lifetime(limit);
  HANSA_CO_RETURN_IF_ERROR(
      co_await api::apply_settings_to_keys(accounts_, configured->checks->ports(), sweep_options(*configured)));
  if (configured == current()) keys.set_max_lifetime(limit);
  co_return {};
}

// Sweeps at each interval, after a reload, and when the last member has loaded the same users or passwords.
io::Task<void> AccountService::sweep_loop() {
  std::shared_ptr<const Configured> swept;
  api::SweepOptions options;
  io::MonotonicTime next_sweep;
  io::MonotonicTime next_warning;
  const jobs::Work work = [&](jobs::Round& round) -> io::Task<Result<void>> {
    const auto configured = current();
    const io::MonotonicTime now = host_.clock.monotonic();
    const api::SweepOptions before = std::exchange(options, sweep_options(*configured));
    options.warn = now >= next_warning;
    const bool newly_agreed = (options.agree_on_htpasswd && !before.agree_on_htpasswd) ||
                              (options.agree_on_passwords && !before.agree_on_passwords);
    if (configured == swept && !newly_agreed && now < next_sweep) {
      round.postpone(sweep_poll_interval);
      co_return {};
    }
    swept = configured;
    next_sweep = now + configured->checks->sources().recheck_interval;
    if (options.warn) next_warning = now + suspension_warning_interval;
    const auto applied = co_await apply_to_keys(configured);
    if (!applied) next_sweep = std::min(next_sweep, now + failed_sweep_interval);
    HANSA_CO_RETURN_IF_ERROR(co_await api::sweep_owners(accounts_.catalog(), *configured->checks, options));
    co_return applied;
  };
  const jobs::Schedule schedule{.job = jobs::named("check-owners"),
                                .period = sweep_poll_interval,
                                .failure = "failed to check the owners of sessions and API keys"};
  co_await jobs::run(accounts_.catalog(), host_.log, schedule, work);
}

Result<void> AccountService::start(const config::Config&, Endpoints& endpoints) {
  std::ranges::move(api::account_routes({.management = management_,
                                         .browsers = browsers_,
                                         .end_session_url = end_session_url_,
                                         .checks = [this] { return current()->checks; },
                                         .api_keys = api_keys_}),
                    std::back_inserter(endpoints.routes));
  return {};
}

void AccountService::stop() {
  if (!scope_) return;
  close_and_wait(host_.loops.executor(0), *scope_);
  scope_.reset();
  io::asio::run_and_wait(host_.loops.executor(0), store_last_key_uses(accounts_.key_usage(), host_.log));
}

extern const ExtensionType accounts_extension{.feature = &config::accounts_feature,
                                              .configure_node = configure_accounts_node,
                                              .make = make_extension<AccountService>,
                                              .declare_keys = declare_accounts_keys,
                                              .add_commands = cli::add_auth_command,
                                              .add_operations = add_accounts_operations};

}  // namespace hansa::server
