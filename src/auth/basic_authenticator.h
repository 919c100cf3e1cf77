// BasicAuthenticator: users from an htpasswd file, names from client certificates, anonymous callers where the policy
// admits them. Everything that a reload changes is one immutable value that is replaced at once; a request goes on
// with what was in force when it arrived.
//
// A password that was right is remembered for `remember_for` under an HMAC with a key of this process, so that a pull
// of many layers costs one bcrypt. A reload forgets all of them. Wrong ones are never remembered.
//
// Requests with the same name and password, right or wrong, wait for one hash: behind one address there may be hundreds
// of machines with one pull secret.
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
#include "base/per_client_quota.h"
#include "io/clock.h"
#include "io/random.h"
#include "io/wait.h"
#include "base/mutex.h"

namespace hansa::auth {

inline constexpr std::size_t max_remembered = 4096;      // verified passwords
inline constexpr std::size_t max_password_checks = 256;  // waiting or running; more are too_many
inline constexpr std::size_t max_password_checks_of_one = max_password_checks / 4;  // client: the others get in too
inline constexpr std::size_t max_askers = 4096;  // requests that wait for one check; more are too_many
inline constexpr io::Duration remember_for = std::chrono::minutes(5);

struct AuthSettings {
  std::string realm = "Authorization Required";
  io::Duration fail_delay{};                       // before a refusal of credentials is answered
  std::optional<Htpasswd> users;                   // absent: no passwords are asked for
  bool client_certificates = false;                // a verified client certificate names its user
  std::shared_ptr<const ConfiguredPolicy> policy;  // null: everyone whom authentication admits may do everything
};

// Some clients send passwords only to a registry whose /v2/ demanded them: docker's, and the logins of helm, oras and
// regctl, which else take any password for right. Where anonymous and named rights are mixed, their ping is therefore
// refused, and they fetch a token: with the password, or without one where there is none. Others, and who only looks
// whether the registry is well, get what everybody may read.
bool logs_in_by_ping(std::string_view user_agent);

// Thread-safe. `clock` and `random` outlive it.
class BasicAuthenticator final : public Authenticator {
 public:
  // `secret`: where others have the same, each takes the tokens of all; empty: nobody has it.
  BasicAuthenticator(io::Clock& clock, io::Random& random, AuthSettings settings, std::string_view secret = {});

  // Replaces everything at once; remembered passwords are forgotten.
  void replace(AuthSettings settings);

  io::Task<Result<Access>> authenticate(Credentials credentials) override;
  bool enabled() const override;
  std::string challenge() const override;
  bool wants_token(const Credentials& refused) const override;
  Result<std::string> token(std::string_view login) const override;
  bool may_read_metrics(const Identity& who) const override;

  std::uint64_t hashes_computed() const { return hashes_computed_; }

 private:
  using Asker = io::Completion<Result<bool>>;
  struct Current {
    AuthSettings settings;
    std::shared_ptr<const AccessPolicy> policy;
    Mutex mutex;
    std::map<std::string, io::MonotonicTime> remembered;  // HMAC -> until when
    std::map<std::string, std::vector<Asker>> checked;    // HMAC being checked now -> who waits for the outcome
  };
  using CurrentPtr = std::shared_ptr<Current>;

  CurrentPtr current() const;
  io::Task<Result<Access>> check_password(CurrentPtr now, std::string field, std::string client);
  bool begin_check(const std::string& client);
  void end_check(const std::string& client);
  // Whether the password is right; too_many.
  io::Task<Result<bool>> verify(CurrentPtr now, UserPassword sent, std::string proof, std::string client);
  enum class Part : std::uint8_t {
    told,     // the outcome, or that there are too many
    waits,    // for the hash that another request has begun
    computes  // the hash
  };
  Part join(Current& now, const std::string& proof, const std::string& client, const Asker& asker);
  void compute(Current& now, const UserPassword& sent, const std::string& proof, const std::string& client);
  Result<Access> without_password(const Current& now, const Credentials& credentials) const;
  // Under Current::mutex.
  bool remembers_locked(const Current& now, const std::string& proof) const;
  void remember_locked(Current& now, const std::string& proof) const;
  std::string proof_of(const UserPassword& sent) const;

  io::Clock& clock_;
  io::Random& random_;
  std::string key_;        // of the HMAC
  std::string token_key_;  // of the tokens
  mutable Mutex mutex_;
  CurrentPtr current_;
  std::size_t checks_ = 0;                            // under mutex_
  PerClientQuota checks_of_one_{max_password_checks_of_one};  // under mutex_
  std::atomic<std::uint64_t> hashes_computed_ = 0;
};

}  // namespace hansa::auth
