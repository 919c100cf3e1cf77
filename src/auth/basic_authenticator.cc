#include "auth/basic_authenticator.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>

#include "auth/token.h"

namespace hansa::auth {
namespace {

Access access_of(std::string user, const AuthSettings& settings, std::shared_ptr<const AccessPolicy> policy) {
  Identity who{.user = std::move(user), .groups = {}};
  if (settings.policy && !who.anonymous()) who.groups = settings.policy->groups_of(who.user);
  return Access(std::move(who), std::move(policy));
}

// ":" in base64: what some clients send for "no user".
bool is_empty(std::string_view field) {
  return field.empty() || field == "Basic Og==";
}

// Some rights need no login, and others one.
bool is_mixed(const AuthSettings& settings) {
  return settings.users && settings.policy && settings.policy->admits_anonymous() && !settings.policy->only_anonymous();
}

// 32 bytes.
std::string hmac_sha256(std::string_view key, std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> out{};
  unsigned length = 0;
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
       text.size(), out.data(), &length);
  return {reinterpret_cast<const char*>(out.data()), length};
}

Error refused(std::string_view why) {
  return make_error(ErrorCode::unauthenticated, Subject::request, std::string(why));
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
  auto next = std::make_shared<Current>();
  next->settings = std::move(settings);
  next->policy = next->settings.policy ? next->settings.policy : allow_everything();
  const MutexLock lock(mutex_);
  current_ = std::move(next);
}

BasicAuthenticator::CurrentPtr BasicAuthenticator::current() const {
  const MutexLock lock(mutex_);
  return current_;
}

bool BasicAuthenticator::enabled() const {
  const auto now = current();
  return now->settings.users.has_value() || now->settings.client_certificates;
}

std::string BasicAuthenticator::challenge() const {
  return "Basic realm=" + quoted(current()->settings.realm);
}

bool BasicAuthenticator::wants_token(const Credentials& refused) const {
  if (!is_mixed(current()->settings)) return false;
  const std::string_view field = refused.authorization ? std::string_view(*refused.authorization) : std::string_view();
  if (is_empty(field)) return refused.ping && logs_in_by_ping(refused.user_agent);
  return after_scheme(field, "bearer").has_value();
}

Result<std::string> BasicAuthenticator::token(std::string_view login) const {
  if (is_empty(login)) return seal_login(token_key_, {}, clock_.wall(), random_);
  HANSA_CHECK(parse_basic(login));  // no token for a token: a stolen one would go on for ever
  return seal_login(token_key_, login, clock_.wall(), random_);
}

bool BasicAuthenticator::may_read_metrics(const Identity& who) const {
  const auto now = current();
  if (now->settings.policy) return now->settings.policy->may_read_metrics(who);
  const bool methods = now->settings.users.has_value() || now->settings.client_certificates;
  return !methods || !who.anonymous();
}

io::Task<Result<Access>> BasicAuthenticator::authenticate(Credentials credentials) {
  const CurrentPtr now = current();
  if (credentials.several) co_return refused("there is more than one Authorization field");
  if (now->settings.users && credentials.authorization) {
    if (const auto token = after_scheme(*credentials.authorization, "bearer")) {
      HANSA_CO_TRY(credentials.authorization, open_login(token_key_, *token, clock_.wall()));
      credentials.ping = false;  // what its is refused for is done
    }
  }
  const bool sent = credentials.authorization && !is_empty(*credentials.authorization);
  if (!sent || !now->settings.users) co_return without_password(*now, credentials);
  auto result = co_await check_password(now, *credentials.authorization, credentials.client);
  const bool wrong = !result && result.error().code == ErrorCode::unauthenticated;
  if (wrong && now->settings.fail_delay > io::Duration::zero()) {
    HANSA_CO_CHECK(co_await io::sleep_for(now->settings.fail_delay));
  }
  co_return result;
}

Result<Access> BasicAuthenticator::without_password(const Current& now, const Credentials& credentials) const {
  const AuthSettings& settings = now.settings;
  if (settings.client_certificates && !credentials.certificate_name.empty()) {
    return access_of(credentials.certificate_name, settings, now.policy);
  }
  const Access anonymous({}, now.policy);
  if (!settings.users && !settings.client_certificates) return anonymous;
  const bool admitted = settings.policy && (settings.policy->admits_anonymous() ||
                                            (credentials.metrics && settings.policy->metrics_anonymous()));
  const bool must_log_in = credentials.ping && logs_in_by_ping(credentials.user_agent) && is_mixed(settings);
  if (admitted && !must_log_in) return anonymous;
  return refused("this needs a login");
}

bool BasicAuthenticator::begin_check(const std::string& client) {
  const MutexLock lock(mutex_);
  if (checks_ >= max_password_checks || !checks_of_one_.take(client)) return false;
  ++checks_;
  return true;
}

void BasicAuthenticator::end_check(const std::string& client) {
  const MutexLock lock(mutex_);
  --checks_;
  checks_of_one_.give_back(client);
}

io::Task<Result<Access>> BasicAuthenticator::check_password(CurrentPtr now, std::string field, std::string client) {
  HANSA_CO_TRY(UserPassword sent, parse_basic(field));
  const std::string user = sent.user;
  std::string proof = proof_of(sent);
  bool right = false;
  {
    const MutexLock lock(now->mutex);
    right = remembers_locked(*now, proof);
  }
  if (!right) {
    HANSA_CO_TRY(right, co_await verify(now, std::move(sent), std::move(proof), std::move(client)));
  }
  if (!right) co_return refused("wrong user or password");
  co_return access_of(user, now->settings, now->policy);
}

io::Task<Result<bool>> BasicAuthenticator::verify(CurrentPtr now, UserPassword sent, std::string proof,
                                                  std::string client) {
  io::Executor& executor = (co_await io::current_context()).executor();
  auto outcome = io::wait_for<Result<bool>>([&](Asker asker) -> io::Work {
    const Part part = join(*now, proof, client, asker);
    if (part == Part::computes) {
      executor.run_blocking(io::Pool::auth, [=, this, sent = std::move(sent)] { compute(*now, sent, proof, client); });
    }
    // Whose hash is computed stays until it is done: this object is there for as long as its requests are.
    if (part != Part::waits) return nullptr;
    return [asker] { asker.complete(make_error(ErrorCode::cancelled, "cancelled during a login")); };
  });
  co_return co_await outcome;
}

BasicAuthenticator::Part BasicAuthenticator::join(Current& now, const std::string& proof, const std::string& client,
                                                  const Asker& asker) {
  const MutexLock lock(now.mutex);
  if (remembers_locked(now, proof)) {
    asker.complete(true);  // it was proved since this request looked
    return Part::told;
  }
  const auto check = now.checked.find(proof);
  const bool begun = check != now.checked.end();
  if (begun ? check->second.size() >= max_askers : !begin_check(client)) {
    asker.complete(make_error(ErrorCode::too_many, Subject::request, "too many logins at once; try again in a moment"));
    return Part::told;
  }
  now.checked[proof].push_back(asker);
  return begun ? Part::waits : Part::computes;
}

// On the auth pool. After the last request was told, this object may be gone.
void BasicAuthenticator::compute(Current& now, const UserPassword& sent, const std::string& proof,
                                 const std::string& client) {
  // By the name alone: a name whose time jumps from password to password would be known as nobody's.
  const std::string of_name = proof_of({.user = sent.user, .password = {}});
  std::uint64_t salt = 0;
  for (const char c : of_name.substr(0, 8)) salt = salt << 8U | static_cast<unsigned char>(c);
  ++hashes_computed_;
  const bool right = now.settings.users->verify(sent.user, sent.password, salt);
  std::vector<Asker> askers;
  {
    const MutexLock lock(now.mutex);
    if (right) remember_locked(now, proof);
    askers = std::move(now.checked.extract(proof).mapped());
  }
  end_check(client);
  for (const Asker& asker : askers) asker.complete(right);
}

std::string BasicAuthenticator::proof_of(const UserPassword& sent) const {
  std::string text = sent.user;
  text += '\0';  // in no user's name that an htpasswd file can hold before its first ':'
  text += sent.password;
  return hmac_sha256(key_, text);
}

bool BasicAuthenticator::remembers_locked(const Current& now, const std::string& proof) const {
  const auto found = now.remembered.find(proof);
  return found != now.remembered.end() && clock_.monotonic() < found->second;
}

void BasicAuthenticator::remember_locked(Current& now, const std::string& proof) const {
  const auto time = clock_.monotonic();
  if (now.remembered.size() >= max_remembered) {
    std::erase_if(now.remembered, [time](const auto& entry) { return entry.second <= time; });
  }
  // Still full: any one goes; it costs its owner one more hash.
  if (now.remembered.size() >= max_remembered) now.remembered.erase(now.remembered.begin());
  now.remembered.insert_or_assign(proof, time + remember_for);
}

}  // namespace hansa::auth
