// Finds users in a directory and checks their passwords, over a small pool of connections.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/log.h"
#include "extensions/ldap/connection.h"

namespace hansa::auth::ldap {

// A connection that has been idle for longer is not used again, because a firewall may have dropped it without notice.
inline constexpr io::Duration max_idle_time = std::chrono::seconds(30);

struct Query {
  std::string user;
  std::optional<std::string> password;  // If absent, the user is only looked up.
  bool any_entry = false;               // Only asks whether an entry has the name, and ignores userFilter.
};

struct User {
  std::string name;  // As the directory spells it.
  std::vector<std::string> groups;
  std::string id;                         // See Entry::id.
  std::string password_fingerprint = {};  // See DirectoryEntry.
};

struct Answer {
  std::size_t entries = 0;  // How many have the name. The search stops at two.
  std::optional<User> user = {};
  std::string_view refusal = {};  // Why there is no user. It is a constant, for the log.
};

// Thread-safe. It has at most as many connections as threads that call it at once. `clock` and `log` must outlive it.
class Client {
 public:
  Client(LdapSettings settings, LdapAccount searcher, const io::Clock& clock, Logger& log);

  // Runs the query. Blocks until it has ended or `interruption` is triggered. An error describes the cause for the
  // operator.
  Result<Answer> run(const Query& query, Interruption& interruption);

 private:
  struct Idle {
    std::unique_ptr<Connection> connection;
    io::BootTime since;
  };

  std::unique_ptr<Connection> take_idle();
  Result<void> bind_searcher(Connection& connection, Interruption& interruption) const;
  Result<std::unique_ptr<Connection>> searching_connection(Interruption& interruption);
  Result<Answer> identify(Connection& connection, const Query& query, Interruption& interruption) const;
  Result<void> add_groups(Connection& connection, const std::string& dn, User& user) const;

  const LdapSettings settings_;
  const LdapAccount searcher_;
  const io::Clock& clock_;
  Logger& log_;
  Mutex mutex_;
  std::vector<Idle> idle_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::auth::ldap
