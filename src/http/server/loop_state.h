// What the connections of a server share: per server (ServerState) and per event loop (LoopState).
#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/per_client_quota.h"
#include "http/transport/idle_timer.h"
#include "http/server/server.h"
#include "http/transport/tls.h"
#include "io/log_rate_limiter.h"
#include "io/scope.h"
#include "base/mutex.h"

namespace hansa::http {

class Session;
class LoopState;

enum class Admission : std::uint8_t { admitted, server_full, client_full };

inline constexpr std::size_t refusals_per_loop = 64;  // connections over the limit that are told so at once; more: cut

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
  std::shared_ptr<TlsContext> tls;  // under tls_lock; null: plain
  std::vector<std::unique_ptr<LoopState>> loops;

  std::shared_ptr<TlsContext> current_tls();
  std::size_t open_connections() const;
  // Decides about a new connection; what is not admitted is counted, and logged now and then. `client`: its network.
  Admission admit(const std::string& client);
  // An admitted connection has ended.
  void leave(const std::string& client);
  // The same for a request of an admitted connection. Costs nothing unless Limits::files is set.
  Admission admit_request(const std::string& client);
  void leave_request(const std::string& client);

 private:
  struct Decision {
    Admission admission = Admission::admitted;
    std::string_view of;  // what there are too many of
    std::size_t limit = 0;
  };
  // With clients_lock_ held.
  Decision take_connection(const std::string& client);
  Decision take_file(const std::string& client);
  void give_back_file(const std::string& client);
  // Counts and logs a refusal. clients_lock_ must not be held.
  Admission note(Decision decision, const std::string& client);

  Mutex clients_lock_;  // taken once at each end of a connection, and of a request if files are counted
  PerClientQuota clients_;           // connections that are open
  PerClientQuota files_;
  std::size_t files_taken_ = 0;  // also where clients have no shares
  io::LogRateLimiter server_full_pace_;
  io::LogRateLimiter client_full_pace_;
};

// Thread rule: its loop's thread only, but for `open`.
class LoopState final : public Pulse {
 public:
  LoopState(ServerState& server, io::asio::Loop& loop, io::Executor& executor);

  ServerState& server;
  io::TaskScope acceptors;
  io::TaskScope connections;
  std::atomic<std::size_t> open = 0;  // connections handed to this loop and not ended, without refusals
  std::size_t refusals = 0;           // refused ones that are still being told
  bool draining = false;

  using Sessions = std::list<Session*>;
  Sessions::iterator enter_session(Session& session) { return sessions_.insert(sessions_.end(), &session); }
  void leave_session(Sessions::iterator member) { sessions_.erase(member); }
  // Wakes the idle connections, so that they notice `draining`.
  void wake_idle();

  // The value of the Date field, made once per second.
  std::string_view date();

 private:
  Sessions sessions_;
  std::int64_t date_second_ = -1;
  std::string date_;
};

}  // namespace hansa::http
