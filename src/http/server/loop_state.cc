#include "http/server/loop_state.h"

#include "http/server/session.h"
#include "http/protocol/text.h"
#include "base/mutex.h"

namespace hansa::http {
namespace {

// Who may have more than the usual share of the connections may have the files for them.
std::size_t files_per_client(const Limits& limits) {
  if (limits.files == 0 || limits.connections_per_client == 0) return 0;
  return limits.connections_per_client > share_of_one(limits.connections) ? limits.files : share_of_one(limits.files);
}

}  // namespace

ServerState::ServerState(ServerOptions o, Handler h, Logger& l)
    : options(std::move(o)),
      handler(std::move(h)),
      log(l),
      clock(io::asio::real_clock()),
      clients_(options.limits.connections_per_client, options.limits.connections),
      files_(files_per_client(options.limits), options.limits.files) {}

ServerState::~ServerState() = default;

std::shared_ptr<TlsContext> ServerState::current_tls() {
  const MutexLock lock(tls_lock);
  return tls;
}

std::size_t ServerState::open_connections() const {
  std::size_t sum = 0;
  for (const auto& loop : loops) sum += loop->open.load(std::memory_order_relaxed);
  return sum;
}

Admission ServerState::admit(const std::string& client) {
  MutexLock lock(clients_lock_);
  const Decision decision = take_connection(client);
  lock.unlock();
  return note(decision, client);
}

void ServerState::leave(const std::string& client) {
  const MutexLock lock(clients_lock_);
  clients_.give_back(client);
  give_back_file(client);
}

Admission ServerState::admit_request(const std::string& client) {
  if (options.limits.files == 0) return Admission::admitted;
  MutexLock lock(clients_lock_);
  const Decision decision = take_file(client);
  lock.unlock();
  return note(decision, client);
}

void ServerState::leave_request(const std::string& client) {
  if (options.limits.files == 0) return;
  const MutexLock lock(clients_lock_);
  give_back_file(client);
}

ServerState::Decision ServerState::take_connection(const std::string& client) {
  const Limits& limits = options.limits;
  if (open_connections() >= limits.connections) return {Admission::server_full, "connections", limits.connections};
  if (!clients_.take(client)) return {Admission::client_full, "connections", limits.connections_per_client};
  const Decision socket = take_file(client);
  if (socket.admission != Admission::admitted) clients_.give_back(client);
  return socket;
}

ServerState::Decision ServerState::take_file(const std::string& client) {
  const std::size_t limit = options.limits.files;
  if (limit != 0 && files_taken_ >= limit) return {Admission::server_full, "open files", limit};
  if (!files_.take(client)) return {Admission::client_full, "open files", files_.most()};
  ++files_taken_;
  return {};
}

void ServerState::give_back_file(const std::string& client) {
  files_.give_back(client);
  --files_taken_;
}

Admission ServerState::note(Decision decision, const std::string& client) {
  if (decision.admission == Admission::admitted) return decision.admission;
  const bool by_client = decision.admission == Admission::client_full;
  MutexLock lock(clients_lock_);
  const auto unsaid = (by_client ? client_full_pace_ : server_full_pace_).count(clock->boot());
  lock.unlock();
  refused.fetch_add(1, std::memory_order_relaxed);
  if (by_client) refused_clients.fetch_add(1, std::memory_order_relaxed);
  if (unsaid) {
    log.warn(by_client ? "connections of a client that has as many as one may have are refused"
                       : "connections are refused: there are as many as this server may have",
             {{"client", client}, {"limit", decision.limit}, {"of", decision.of}, {"refused", *unsaid}});
  }
  return decision.admission;
}

LoopState::LoopState(ServerState& s, io::asio::Loop& l, io::Executor& e)
    : Pulse(l, e, s.options.limits, s.options.traffic), server(s), acceptors(e), connections(e) {}

void LoopState::wake_idle() {
  // A woken wait completes by a posted handler, so nobody leaves during this loop.
  for (Session* session : sessions_) session->drain();
}

std::string_view LoopState::date() {
  const auto second = std::chrono::duration_cast<std::chrono::seconds>(server.clock->wall().time_since_epoch()).count();
  if (second != date_second_) {
    date_second_ = second;
    date_ = http_date(second);
  }
  return date_;
}

}  // namespace hansa::http
