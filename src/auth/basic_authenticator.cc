#include "auth/basic_authenticator.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>

#include "auth/token.h"

namespace hansa::auth {
namespace {

Access access_of(std::string user, const AuthSettings& settings, std::shared_ptr<const AccessPolicy> policy) {
  Identity caller{.user = std::move(user), .groups = {}};
  if (settings.policy && !caller.anonymous()) caller.groups = settings.policy->groups_of(caller.user);
  return Access(std::move(caller), std::move(policy));
}

// "Og==" is ":" in base64, which some clients send when they have no credentials.
bool is_empty(std::string_view field) {
  return field.empty() || field == "Basic Og==";
}

// Returns true if the policy grants some rights anonymously and others only after a login.
bool is_mixed(const AuthSettings& settings) {
  return settings.users && settings.policy && settings.policy->admits_anonymous() && !settings.policy->only_anonymous();
}

// Returns the raw 32-byte MAC.
std::string hmac_sha256(std::string_view key, std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> out{};
  unsigned length = 0;
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
       text.size(), out.data(), &length);
  return {reinterpret_cast<const char*>(out.data()), length};
}

}  // namespace

bool logs_in_by_ping(std::string_view user_agent) {
  constexpr std::array names = {"docker/", "Helm/", "oras", "regclient/"};
  return std::ranges::any_of(names, [user_agent](const char* name) { return user_agent.starts_with(name); }) ||
         user_agent.find("Docker-Client") != std::string_view::npos;
}

BasicAuthenticator::BasicAuthenticator(io::Clock& clock, io::Random& random, AuthSettings settings,
                                       std::string_view secret)
    : clock_(clock),
      random_(random),
      key_(random.hex(32)),
      token_key_(hmac_sha256(secret.empty() ? key_ : secret, "hansa login token")) {
  replace(std::move(settings));
}

void BasicAuthenticator::replace(AuthSettings settings) {
  auto next = std::make_shared<State>();
  next->settings = std::move(settings);
  next->policy = next->settings.policy ? next->settings.policy : allow_everything();
  const MutexLock lock(mutex_);
  current_ = std::move(next);
}

BasicAuthenticator::StatePtr BasicAuthenticator::current() const {
  const MutexLock lock(mutex_);
  return current_;
}

bool BasicAuthenticator::enabled() const {
  const auto state = current();
  return state->settings.users.has_value() || state->settings.client_certificates;
}

std::string BasicAuthenticator::challenge() const {
  return "Basic realm=" + auth::quoted(current()->settings.realm);
}

bool BasicAuthenticator::wants_token(const Credentials& refused) const {
  if (!is_mixed(current()->settings)) return false;
  const std::string_view field = refused.authorization ? std::string_view(*refused.authorization) : std::string_view();
  if (is_empty(field)) return refused.ping && logs_in_by_ping(refused.user_agent);
  return after_scheme(field, "bearer").has_value();
}

Result<std::string> BasicAuthenticator::token(std::string_view login) const {
  if (is_empty(login)) return seal_login(token_key_, {}, clock_.wall(), random_);
  HANSA_CHECK(parse_basic(login));  // Never exchange a token for another, or a stolen one could be renewed forever.
  return seal_login(token_key_, login, clock_.wall(), random_);
}

bool BasicAuthenticator::may_read_metrics(const Identity& caller) const {
  const auto state = current();
  if (state->settings.policy) return state->settings.policy->may_read_metrics(caller);
  const bool methods = state->settings.users.has_value() || state->settings.client_certificates;
  return !methods || !caller.anonymous();
}

io::Task<Result<Access>> BasicAuthenticator::authenticate(Credentials credentials) {
  const StatePtr state = current();
  if (credentials.several) co_return unauthenticated_error("there is more than one Authorization field");
  if (state->settings.users && credentials.authorization) {
    if (const auto token = after_scheme(*credentials.authorization, "bearer")) {
      HANSA_CO_TRY(credentials.authorization, open_login(token_key_, *token, clock_.wall()));
      credentials.ping = false;  // The ping is rejected only to make the client fetch a token, which it has done.
    }
  }
  const bool sent = credentials.authorization && !is_empty(*credentials.authorization);
  if (!sent || !state->settings.users) co_return without_password(*state, credentials);
  auto result = co_await check_password(state, *credentials.authorization, credentials.client);
  const bool wrong = !result && result.error().code == ErrorCode::unauthenticated;
  if (wrong && state->settings.fail_delay > io::Duration::zero()) {
    HANSA_CO_CHECK(co_await io::sleep_for(state->settings.fail_delay));
  }
  co_return result;
}

Result<Access> BasicAuthenticator::without_password(const State& state, const Credentials& credentials) const {
  const AuthSettings& settings = state.settings;
  if (settings.client_certificates && !credentials.certificate_name.empty()) {
    return access_of(credentials.certificate_name, settings, state.policy);
  }
  const Access anonymous({}, state.policy);
  if (!settings.users && !settings.client_certificates) return anonymous;
  const bool admitted = settings.policy && (settings.policy->admits_anonymous() ||
                                            (credentials.metrics && settings.policy->metrics_anonymous()));
  const bool must_log_in = credentials.ping && logs_in_by_ping(credentials.user_agent) && is_mixed(settings);
  if (admitted && !must_log_in) return anonymous;
  return unauthenticated_error("authentication required");
}

bool BasicAuthenticator::begin_check(const std::string& client) {
  const MutexLock lock(mutex_);
  if (checks_ >= max_password_checks || !checks_per_client_.take(client)) return false;
  ++checks_;
  return true;
}

void BasicAuthenticator::end_check(const std::string& client) {
  const MutexLock lock(mutex_);
  --checks_;
  checks_per_client_.release(client);
}

io::Task<Result<Access>> BasicAuthenticator::check_password(StatePtr state, std::string field, std::string client) {
  HANSA_CO_TRY(UserPassword sent, parse_basic(field));
  const std::string user = sent.user;
  std::string cache_key = cache_key_of(sent);
  bool correct = false;
  {
    const MutexLock lock(state->mutex);
    correct = is_cached(*state, cache_key);
  }
  if (!correct) {
    HANSA_CO_TRY(correct, co_await verify(state, std::move(sent), std::move(cache_key), std::move(client)));
  }
  if (!correct) co_return unauthenticated_error("wrong user or password");
  co_return access_of(user, state->settings, state->policy);
}

io::Task<Result<bool>> BasicAuthenticator::verify(StatePtr state, UserPassword sent, std::string cache_key,
                                                  std::string client) {
  io::Executor& executor = (co_await io::current_context()).executor();
  auto outcome = io::wait_for<Result<bool>>([&](Waiter waiter) -> io::Work {
    const Role role = join(*state, cache_key, client, waiter);
    if (role == Role::computes) {
      executor.run_blocking(io::Pool::auth,
                            [=, this, sent = std::move(sent)] { compute(*state, sent, cache_key, client); });
    }
    // The computing request cannot be cancelled. It keeps this object alive until the hash is done.
    if (role != Role::waits) return nullptr;
    return [waiter] { waiter.complete(make_error(ErrorCode::cancelled, "cancelled during a login")); };
  });
  co_return co_await outcome;
}

BasicAuthenticator::Role BasicAuthenticator::join(State& state, const std::string& cache_key, const std::string& client,
                                                  const Waiter& waiter) {
  const MutexLock lock(state.mutex);
  if (is_cached(state, cache_key)) {
    waiter.complete(true);  // Another request verified the password since this one checked the cache.
    return Role::done;
  }
  const auto check = state.pending.find(cache_key);
  const bool begun = check != state.pending.end();
  if (begun ? check->second.size() >= max_check_waiters : !begin_check(client)) {
    waiter.complete(
        make_error(ErrorCode::too_many, Subject::request, "too many logins at once; try again in a moment"));
    return Role::done;
  }
  state.pending[cache_key].push_back(waiter);
  return begun ? Role::waits : Role::computes;
}

// Runs on the auth pool. This object may be destroyed as soon as the last waiter is completed.
void BasicAuthenticator::compute(State& state, const UserPassword& sent, const std::string& cache_key,
                                 const std::string& client) {
  // Derive the decoy hash from the name alone. Timing that varied with the password would reveal an unknown user.
  const std::string name_mac = cache_key_of({.user = sent.user, .password = {}});
  std::uint64_t salt = 0;
  for (const char c : name_mac.substr(0, 8)) salt = salt << 8U | static_cast<unsigned char>(c);
  ++hashes_computed_;
  const bool correct = state.settings.users->verify(sent.user, sent.password, salt);
  std::vector<Waiter> waiters;
  {
    const MutexLock lock(state.mutex);
    if (correct) add_to_cache(state, cache_key);
    waiters = std::move(state.pending.extract(cache_key).mapped());
  }
  end_check(client);
  for (const Waiter& waiter : waiters) waiter.complete(correct);
}

std::string BasicAuthenticator::cache_key_of(const UserPassword& sent) const {
  std::string text = sent.user;
  text += '\0';  // An unambiguous separator, because user names in an htpasswd file contain no NUL.
  text += sent.password;
  return hmac_sha256(key_, text);
}

bool BasicAuthenticator::is_cached(const State& state, const std::string& cache_key) const {
  const auto found = state.verified.find(cache_key);
  return found != state.verified.end() && clock_.monotonic() < found->second;
}

void BasicAuthenticator::add_to_cache(State& state, const std::string& cache_key) const {
  const auto time = clock_.monotonic();
  if (state.verified.size() >= max_cached_passwords) {
    std::erase_if(state.verified, [time](const auto& entry) { return entry.second <= time; });
  }
  // If the cache is still full, evict an arbitrary entry. That user pays for one more hash.
  if (state.verified.size() >= max_cached_passwords) state.verified.erase(state.verified.begin());
  state.verified.insert_or_assign(cache_key, time + password_cache_ttl);
}

}  // namespace hansa::auth
