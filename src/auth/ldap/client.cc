#include "auth/ldap/client.h"

#include <utility>

#include "auth/ldap/names.h"

namespace hansa::auth::ldap {

Client::Client(LdapSettings settings, LdapAccount searcher, const io::Clock& clock, Logger& log)
    : settings_(std::move(settings)), searcher_(std::move(searcher)), clock_(clock), log_(log) {}

Result<std::optional<User>> Client::run(const Query& query, Interruption& interruption) {
  HANSA_TRY(auto connection, searching_connection(interruption));
  HANSA_TRY(auto user, identify(*connection, query, interruption));
  const MutexLock lock(mutex_);
  idle_.push_back({std::move(connection), clock_.boot()});
  return user;
}

std::unique_ptr<Connection> Client::take_idle() {
  const MutexLock lock(mutex_);
  std::erase_if(idle_, [now = clock_.boot()](const Idle& idle) { return now - idle.since > max_idle_time; });
  if (idle_.empty()) return nullptr;
  auto connection = std::move(idle_.back().connection);
  idle_.pop_back();
  return connection;
}

// Every query starts with this bind, because the previous one left the connection with the rights of its user.
Result<void> Client::bind_searcher(Connection& connection, Interruption& interruption) const {
  const Interruption::Watch watch(interruption, connection.socket());
  const bool anonymous = searcher_.password.empty();
  HANSA_TRY(const bool accepted, connection.bind(anonymous ? "" : searcher_.dn, searcher_.password));
  if (accepted) return {};
  return make_error(ErrorCode::denied, anonymous ? "the server refuses anonymous searches; set credentialsFile"
                                                 : "the server refuses bindDN and bindPassword of credentialsFile");
}

Result<std::unique_ptr<Connection>> Client::searching_connection(Interruption& interruption) {
  if (auto connection = take_idle()) {
    const auto bound = bind_searcher(*connection, interruption);
    if (bound) return connection;
    // Any other failure may only mean that the server has closed the idle connection.
    if (bound.error().code == ErrorCode::denied || interruption.triggered()) return bound.error();
  }
  HANSA_TRY(auto connection, Connection::open(settings_, interruption));
  HANSA_CHECK(bind_searcher(*connection, interruption));
  return connection;
}

Result<std::optional<User>> Client::identify(Connection& connection, const Query& query,
                                             Interruption& interruption) const {
  const Interruption::Watch watch(interruption, connection.socket());
  HANSA_TRY(auto entries, connection.find_user(settings_, query.user));
  if (entries.empty()) return std::nullopt;
  if (entries.size() > 1) {
    log_.warn("refused a user name that several LDAP entries have", {{"user", query.user}});
    return std::nullopt;
  }
  Entry& entry = entries.front();
  if (entry.dn.empty() || entry.names.empty()) {
    return make_error(ErrorCode::unavailable, "the user's entry has no readable attribute " + settings_.user_attribute +
                                                  "; check userAttribute and the rights of bindDN");
  }
  auto name = stored_name(query.user, entry.names);
  if (!name) return std::nullopt;
  if (query.password) {
    HANSA_TRY(const bool correct, connection.bind(entry.dn, *query.password));
    if (!correct) return std::nullopt;
  }
  return User{.name = std::move(*name), .groups = std::move(entry.groups)};
}

}  // namespace hansa::auth::ldap
