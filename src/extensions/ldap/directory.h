// Logins by LDAP. The blocking calls of libldap run on threads of their own, so that a dead or slow server affects only
// the logins that need it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "base/io/asio/worker_pool.h"
#include "extensions/ldap/client.h"
#include "registry/auth/method.h"

namespace hansa::auth::ldap {

// Covers the queue, DNS, TCP, TLS and all requests of one login, so that its client has an answer within 5 s.
inline constexpr io::Duration time_limit = std::chrono::milliseconds(4500);
inline constexpr io::Duration password_cache_ttl = std::chrono::minutes(1);
inline constexpr std::size_t max_connections = 8;  // Also the number of threads.
inline constexpr std::size_t max_logins = 128;     // Queued or running.
// The most queries that may be queued or running. Unlike max_logins, it also counts lookups, and logins that have timed
// out while every thread waits for DNS.
inline constexpr std::size_t max_queries = 4 * max_logins;

// The threads, which outlive the directories that reloads create. Destruction waits for them.
struct Workers {
  std::atomic<std::size_t> queries = 0;  // Queued or running.
  io::asio::WorkerPool pool{"ldap", max_connections};
};

// Thread-safe. All queries fail with ErrorCode::unavailable if the server cannot be asked. Only the log has the cause.
class Directory final : public PasswordVerifier, public GroupLookup {
 public:
  // Fails as check_settings() does. The references must outlive every query.
  static Result<std::shared_ptr<Directory>> open(LdapSettings settings, LdapAccount searcher, Workers& workers,
                                                 const io::Clock& clock, Logger& log);
  Directory(std::shared_ptr<Client> client, Workers& workers, Logger& log)
      : client_(std::move(client)), workers_(workers), log_(log) {}

  io::Task<Verdict> verify(const UserPassword& sent) override;
  std::optional<CheckLimits> limits() const override { return CheckLimits{password_cache_ttl, max_logins}; }
  io::Task<Result<std::optional<DirectoryEntry>>> find(std::string user) override;
  io::Task<Result<bool>> has_entry(std::string user) override;

 private:
  io::Task<Result<Answer>> ask(Query query);
  io::Task<Result<Answer>> run_on_worker(Query query);

  const std::shared_ptr<Client> client_;  // Shared with the queries that still run after their time limit.
  Workers& workers_;
  Logger& log_;
};

}  // namespace hansa::auth::ldap
