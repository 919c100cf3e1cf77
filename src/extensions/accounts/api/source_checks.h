// SourceChecks asks a directory or an identity provider about the subject that has a name, and stores what follows: a
// confirmation, the end of its sessions, the suspension of its keys, or their revocation. See docs/design/accounts.md.
//
// Thread safety: all methods may be called concurrently. The referenced objects must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/io/clock.h"
#include "base/log.h"
#include "extensions/accounts/api/user_sources.h"
#include "extensions/accounts/bindings.h"
#include "registry/auth/audit.h"
#include "registry/auth/method.h"

namespace hansa::api {

// Without a refresh token, a provider cannot be asked about a user. A session may then create a key only for this long
// after the provider's last confirmation, such as the login.
inline constexpr io::Duration fresh_login_time = std::chrono::minutes(10);
// How long one node has a refresh token for itself. It covers all requests of one confirmation.
inline constexpr io::Duration refresh_reservation = std::chrono::minutes(1);
inline constexpr io::Duration max_wait_for_other_refresh = std::chrono::seconds(5);

struct AccountPorts {
  accounts::Bindings& bindings;
  const auth::UserDirectory& users;
  io::Clock& clock;
  Logger& log;
  auth::Audit audit;
};

enum class Presence : std::uint8_t {
  confirmed,
  unknown,  // The source cannot be asked about this subject.
  gone,     // The source no longer vouches for it under this name.
};

// Returns `binding` with a confirmation at `now_ms`, and with a token that has been sealed as `sealed_token`.
accounts::Binding with_confirmation(accounts::Binding binding, std::string sealed_token,
                                    const auth::RefreshToken& token, std::int64_t now_ms);
// Returns what an answer other than Outcome::gone changes. Pure.
accounts::BindingChange change_for_answer(const std::string& user, accounts::Binding binding,
                                          const auth::ProviderAnswer& answer, std::string sealed_token,
                                          std::int64_t now_ms);

class SourceChecks {
 public:
  SourceChecks(AccountPorts ports, UserSources sources) : ports_(ports), sources_(std::move(sources)) {}

  const AccountPorts& ports() const { return ports_; }
  const UserSources& sources() const { return sources_; }

  // Asks the directory without a cache, and binds the name if it is not bound. It revokes nothing.
  io::Task<Result<Presence>> ask_directory(std::string user);
  // Asks the provider, unless it has confirmed the subject since `since_ms` (milliseconds since 1970) or there is no
  // refresh token. Fails with unavailable if the provider is down, or if the token stays reserved by another call for
  // max_wait_for_other_refresh.
  io::Task<Result<Presence>> ask_provider(std::string user, std::string origin, std::int64_t since_ms);
  // Fails with denied unless the source of the caller vouches for it now. `caller` must outlive the task.
  io::Task<Result<void>> check_before_new_key(const auth::Login& caller);
  // Revokes like accounts::Bindings::release(), and logs the reason.
  io::Task<Result<void>> revoke(accounts::Release what, std::string reason);

 private:
  std::int64_t now_ms() const;
  io::Task<Result<std::optional<accounts::Binding>>> reserve_token(const std::string& user, const std::string& origin,
                                                                   std::int64_t since_ms);
  io::Task<Result<Presence>> use_token(const std::string& user, const std::string& origin, accounts::Binding binding);

  const AccountPorts ports_;
  const UserSources sources_;
};

}  // namespace hansa::api
