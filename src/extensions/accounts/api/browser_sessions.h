// BrowserSessions connects login sessions with zot's two cookies: `session` holds the secret and is hidden from
// scripts, and `user` shows the user's name to the web interface.
//
// Thread safety: all methods may be called concurrently. `accounts` must outlive the object.
#pragma once

#include <atomic>
#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/accounts/accounts.h"
#include "registry/auth/audit.h"
#include "registry/auth/credentials.h"

namespace hansa::api {

// Returns the id of the session that a Cookie field names, or an empty string.
std::string session_id_in(std::string_view cookies);

class BrowserSessions {
 public:
  BrowserSessions(accounts::Accounts& accounts, auth::Audit audit) : accounts_(accounts), audit_(audit) {}

  // Starts a new session, records it in the audit log, and returns the values of the Set-Cookie fields. The user agent
  // and the address in `login` are taken from `credentials`, which must outlive the task. Fails like
  // accounts::Sessions::start().
  io::Task<Result<std::vector<std::string>>> start(const auth::Credentials& credentials, accounts::Login login);
  // Ends the session `id`, and returns its origin. Returns an empty string if there is no such session. Fails with
  // unavailable if the session may still be valid.
  io::Task<Result<std::string>> end(const auth::Credentials& credentials, std::string id);
  // Ends sessions like accounts::Sessions::revoke_by_provider(), and records them in the audit log.
  io::Task<Result<void>> end_for_provider(std::string origin, std::string subject, std::string provider_session);
  // Returns the values of the Set-Cookie fields that remove both cookies.
  std::vector<std::string> removal(const auth::Credentials& credentials) const;

  // Returns true if cookies for this client must be restricted to HTTPS.
  bool secure(const auth::Credentials& credentials) const { return always_secure_ || credentials.tls; }
  void set_always_secure(bool always) { always_secure_ = always; }

 private:
  std::vector<std::string> cookies(const auth::Credentials& credentials, std::string secret, std::string user,
                                   std::chrono::seconds max_age) const;

  accounts::Accounts& accounts_;
  const auth::Audit audit_;
  std::atomic<bool> always_secure_ = false;
};

}  // namespace hansa::api
