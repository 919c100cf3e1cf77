// Authenticates callers by htpasswd file or client certificate, and admits anonymous callers if the policy allows it. A
// reload replaces all settings atomically. A request keeps the settings that were in force when it arrived.
//
// A correct password is cached for `password_cache_ttl` as an HMAC under a per-process key, so that pulling many layers
// costs one bcrypt. A reload clears the cache. Wrong passwords are never cached.
//
// Concurrent requests with the same user and password share one hash computation, because hundreds of machines behind
// one address may use the same pull secret.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "auth/authenticator.h"
#include "auth/basic.h"
#include "auth/htpasswd.h"
#include "auth/policy.h"
#include "base/mutex.h"
#include "base/per_client_quota.h"
#include "io/clock.h"
#include "io/random.h"
#include "io/wait.h"

namespace hansa::auth {

inline constexpr std::size_t max_cached_passwords = 4096;
inline constexpr std::size_t max_password_checks = 256;  // Queued or running. Further checks fail with too_many.
// Leaves capacity for other clients.
inline constexpr std::size_t max_password_checks_per_client = max_password_checks / 4;
// Requests that share one check. Further ones fail with too_many.
inline constexpr std::size_t max_check_waiters = 4096;
inline constexpr io::Duration password_cache_ttl = std::chrono::minutes(5);

struct AuthSettings {
  std::string realm = "Authorization Required";
  io::Duration fail_delay{};                       // Delays the rejection of wrong credentials.
  std::optional<Htpasswd> users;                   // If absent, password authentication is disabled.
  bool client_certificates = false;                // Uses a verified client certificate's name as the user.
  std::shared_ptr<const ConfiguredPolicy> policy;  // If null, every admitted caller may do everything.
};

// Returns true for clients that send a password only if the /v2/ ping returned 401. These are docker and the login
// commands of helm, oras and regctl, which would otherwise accept any password. If the policy mixes anonymous and
// authenticated rights, their ping is rejected and they fetch a token, with a password if they have one. Other clients,
// including health checks, get anonymous access.
bool logs_in_by_ping(std::string_view user_agent);

// Thread-safe. `clock` and `random` must outlive it.
class BasicAuthenticator final : public Authenticator {
 public:
  // Nodes with the same `secret` accept each other's tokens. If it is empty, tokens are valid only in this process.
  BasicAuthenticator(io::Clock& clock, io::Random& random, AuthSettings settings, std::string_view secret = {});

  // Replaces all settings atomically and clears the password cache.
  void replace(AuthSettings settings);

  io::Task<Result<Access>> authenticate(Credentials credentials) override;
  bool enabled() const override;
  std::string challenge() const override;
  bool wants_token(const Credentials& refused) const override;
  Result<std::string> token(std::string_view login) const override;
  bool may_read_metrics(const Identity& caller) const override;

  std::uint64_t hashes_computed() const { return hashes_computed_; }

 private:
  using Waiter = io::Completion<Result<bool>>;
  // One version of the settings and its caches. The maps are keyed by cache_key_of().
  struct State {
    AuthSettings settings;
    std::shared_ptr<const AccessPolicy> policy;
    Mutex mutex;
    std::map<std::string, io::MonotonicTime> verified HANSA_GUARDED_BY(mutex);   // Values are expiry times.
    std::map<std::string, std::vector<Waiter>> pending HANSA_GUARDED_BY(mutex);  // Checks in progress.
  };
  using StatePtr = std::shared_ptr<State>;

  StatePtr current() const;
  io::Task<Result<Access>> check_password(StatePtr state, std::string field, std::string client);
  bool begin_check(const std::string& client);
  void end_check(const std::string& client);
  // Returns true if the password is correct. Fails with too_many or cancelled.
  io::Task<Result<bool>> verify(StatePtr state, UserPassword sent, std::string cache_key, std::string client);
  enum class Role : std::uint8_t {
    done,      // The waiter has already been completed with a result or too_many.
    waits,     // Another request is computing the hash.
    computes,  // This request must compute the hash.
  };
  Role join(State& state, const std::string& cache_key, const std::string& client, const Waiter& waiter);
  void compute(State& state, const UserPassword& sent, const std::string& cache_key, const std::string& client);
  Result<Access> without_password(const State& state, const Credentials& credentials) const;
  bool is_cached(const State& state, const std::string& cache_key) const HANSA_REQUIRES(state.mutex);
  void add_to_cache(State& state, const std::string& cache_key) const HANSA_REQUIRES(state.mutex);
  std::string cache_key_of(const UserPassword& sent) const;

  io::Clock& clock_;
  io::Random& random_;
  std::string key_;        // The HMAC key for cache_key_of().
  std::string token_key_;  // The encryption key for tokens.
  mutable Mutex mutex_;
  StatePtr current_ HANSA_GUARDED_BY(mutex_);
  std::size_t checks_ HANSA_GUARDED_BY(mutex_) = 0;
  PerClientQuota checks_per_client_ HANSA_GUARDED_BY(mutex_){max_password_checks_per_client};
  std::atomic<std::uint64_t> hashes_computed_ = 0;
};

}  // namespace hansa::auth
