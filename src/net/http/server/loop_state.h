// State that a server's connections share, across all loops (ServerState) and within one loop (LoopState).
#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/rate_limiter.h"
#include "base/io/scope.h"
#include "base/mutex.h"
#include "base/per_client_quota.h"
#include "net/http/server/loop_lag.h"
#include "net/http/server/server.h"
#include "net/http/transport/loop_context.h"
#include "net/http/transport/tls.h"

namespace hansa::http {

class Session;
class LoopState;

enum class Admission : std::uint8_t { admitted, server_full, client_full };

// How many rejected connections a loop sends an error response to concurrently. Further ones are just closed.
inline constexpr std::size_t refusals_per_loop = 64;
// The server warns once, when it has ignored the X-Forwarded-For of this many requests.
inline constexpr std::uint64_t ignored_forwardings_to_warn = 20;

struct ServerState {
  ServerState(ServerOptions options, Handler handler, Logger& log);
  ~ServerState();

  const ServerOptions options;
  const Handler handler;
  Logger& log;
  const std::unique_ptr<io::Clock> clock;
  std::atomic<std::uint64_t> accepted = 0;
  std::atomic<std::uint64_t> refused = 0;
  std::atomic<std::uint64_t> refused_clients = 0;
  Mutex tls_lock;
  std::shared_ptr<TlsContext> tls HANSA_GUARDED_BY(tls_lock);  // Null without TLS.
  std::vector<std::unique_ptr<LoopState>> loops;               // The control loop comes last.
  LoopState* control = nullptr;                                // It accepts no connections. See Response::is_control.

  std::shared_ptr<TlsContext> current_tls();
  std::size_t open_connections() const;
  // Admits or rejects a new connection from `client` (see client_network()). Rejections are counted and logged at a
  // limited rate.
  Admission admit(const std::string& client);
  // Releases the quota of an admitted connection that has ended.
  void leave(const std::string& client);
  // Like admit() and leave(), for one request on an admitted connection. These do nothing unless Limits::files is set.
  Admission admit_request(const std::string& client);
  void leave_request(const std::string& client);
  // Releases the client's share of a connection and of its current request. From then on, both belong to the client "".
  void exempt(const std::string& client);
  // The reverse of exempt(): makes a connection of the client "" and its current request count for `client`.
  Admission charge(const std::string& client);
  // Counts a request with X-Forwarded-For from `peer`, which is not a trusted proxy.
  void note_ignored_forwarding(const std::string& peer);

 private:
  struct Decision {
    Admission admission = Admission::admitted;
    std::string_view resource;  // The name of the exhausted resource.
    std::size_t limit = 0;
  };
  Decision take_connection(const std::string& client) HANSA_REQUIRES(clients_lock_);
  Decision take_file(const std::string& client) HANSA_REQUIRES(clients_lock_);
  void release_file(const std::string& client) HANSA_REQUIRES(clients_lock_);
  // Counts and logs the decision if it is a rejection. REQUIRES: clients_lock_ is not held.
  Admission record(Decision decision, const std::string& client);

  std::size_t files_during_request() const { return options.limits.files == 0 ? 1 : 2; }

  std::atomic<std::uint64_t> ignored_forwardings_ = 0;
  // Taken at the start and end of each connection, and of each request if files are counted.
  Mutex clients_lock_;
  PerClientQuota clients_ HANSA_GUARDED_BY(clients_lock_);  // Open connections.
  PerClientQuota files_ HANSA_GUARDED_BY(clients_lock_);
  std::size_t files_taken_ HANSA_GUARDED_BY(clients_lock_) = 0;  // Counted even without a per-client limit.
  io::LogRateLimiter server_full_log_ HANSA_GUARDED_BY(clients_lock_);
  io::LogRateLimiter client_full_log_ HANSA_GUARDED_BY(clients_lock_);
};

// Thread safety: use only on the loop's thread, except for `open`.
class LoopState final : public LoopContext {
 public:
  LoopState(ServerState& server, io::asio::Loop& loop, io::Executor& executor);

  ServerState& server;
  io::TaskScope acceptors;
  io::TaskScope connections;
  std::atomic<std::size_t> open = 0;  // Admitted connections on this loop that have not ended.
  std::size_t refusals = 0;           // Rejected connections that are still being sent their error response.
  CipherBudget handshake_budget;      // It is separate, so that a new client does not wait behind all downloads.
  bool draining = false;
  io::TimerId drain_timer = 0;  // Cancels the connections that outlast Limits::drain_timeout.

  using Sessions = std::list<Session*>;
  Sessions::iterator enter_session(Session& session) { return sessions_.insert(sessions_.end(), &session); }
  void leave_session(Sessions::iterator entry) { sessions_.erase(entry); }
  // Wakes the idle connections, so that they notice `draining`.
  void wake_idle();
  // Tells ServerOptions::traffic what the connections of this loop still have to send.
  void report_backlog();

  // Returns the value of the Date field, which is formatted at most once per second.
  std::string_view date();

 private:
  // The highest recent value of a count.
  struct Peak {
    std::uint64_t value = 0;
    Tick until = 0;
  };
  void on_tick();
  std::uint64_t hold(Peak& peak, std::uint64_t count) const;

  Sessions sessions_;
  io::MonotonicTime last_tick_ = {};  // Unset while the ticks pause.
  LoopLag lag_;
  Peak held_by_cipher_;
  Peak held_by_network_;
  Peak held_by_pacing_;
  std::int64_t date_second_ = -1;
  std::string date_;
};

}  // namespace hansa::http
