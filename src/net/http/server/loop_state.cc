#include "net/http/server/loop_state.h"

#include "net/http/protocol/text.h"
#include "net/http/server/session.h"

namespace hansa::http {
namespace {

// With this many transfers in the queue of the cipher budget, the processor limits them and not the network.
constexpr std::uint64_t min_waiters_short_of_cpu = 8;

// If the per-client connection limit was raised above the default, a client may also use all files.
std::size_t files_per_client(const Limits& limits) {
  if (limits.files == 0 || limits.connections_per_client == 0) return 0;
  return limits.connections_per_client > default_client_quota(limits.connections) ? limits.files
                                                                                  : default_client_quota(limits.files);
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
  return record(decision, client);
}

void ServerState::leave(const std::string& client) {
  const MutexLock lock(clients_lock_);
  clients_.release(client);
  release_file(client);
}

Admission ServerState::admit_request(const std::string& client) {
  if (options.limits.files == 0) return Admission::admitted;
  MutexLock lock(clients_lock_);
  const Decision decision = take_file(client);
  lock.unlock();
  return record(decision, client);
}

void ServerState::leave_request(const std::string& client) {
  if (options.limits.files == 0) return;
  const MutexLock lock(clients_lock_);
  release_file(client);
}

void ServerState::exempt(const std::string& client) {
  const MutexLock lock(clients_lock_);
  clients_.release(client);
  files_.release(client, files_during_request());
}

Admission ServerState::charge(const std::string& client) {
  MutexLock lock(clients_lock_);
  Decision decision;
  if (!clients_.take(client)) {
    decision = {Admission::client_full, "connections", options.limits.connections_per_client};
  } else if (!files_.take(client, files_during_request())) {
    clients_.release(client);
    decision = {Admission::client_full, "open files", files_.limit()};
  }
  lock.unlock();
  return record(decision, client);
}

void ServerState::note_ignored_forwarding(const std::string& peer) {
  if (ignored_forwardings_.fetch_add(1, std::memory_order_relaxed) + 1 != ignored_forwardings_to_warn) return;
  log.warn(
      "ignored X-Forwarded-For; if this address is your HTTP proxy, list it in http.trustedProxies, because all "
      "its clients now share one address in limits and logs",
      {{"address", peer}});
}

ServerState::Decision ServerState::take_connection(const std::string& client) {
  const Limits& limits = options.limits;
  if (open_connections() >= limits.connections) return {Admission::server_full, "connections", limits.connections};
  if (!clients_.take(client)) return {Admission::client_full, "connections", limits.connections_per_client};
  const Decision socket = take_file(client);
  if (socket.admission != Admission::admitted) clients_.release(client);
  return socket;
}

ServerState::Decision ServerState::take_file(const std::string& client) {
  const std::size_t limit = options.limits.files;
  if (limit != 0 && files_taken_ >= limit) return {Admission::server_full, "open files", limit};
  if (!files_.take(client)) return {Admission::client_full, "open files", files_.limit()};
  ++files_taken_;
  return {};
}

void ServerState::release_file(const std::string& client) {
  files_.release(client);
  --files_taken_;
}

Admission ServerState::record(Decision decision, const std::string& client) {
  if (decision.admission == Admission::admitted) return decision.admission;
  const bool by_client = decision.admission == Admission::client_full;
  MutexLock lock(clients_lock_);
  const auto count = (by_client ? client_full_log_ : server_full_log_).count(clock->boot());
  lock.unlock();
  refused.fetch_add(1, std::memory_order_relaxed);
  if (by_client) refused_clients.fetch_add(1, std::memory_order_relaxed);
  if (count) {
    log.warn(by_client ? "refused connections because a client reached its limit"
                       : "refused connections because the server reached its limit",
             {{"client", client}, {"limit", decision.limit}, {"resource", decision.resource}, {"count", *count}});
  }
  return decision.admission;
}

LoopState::LoopState(ServerState& s, io::asio::Loop& l, io::Executor& e)
    : LoopContext(l, e, s.options.limits, s.options.traffic, s.options.pacer, [this] { on_tick(); }),
      server(s),
      acceptors(e),
      connections(e) {}

void LoopState::wake_idle() {
  // An interrupted wait resumes through a posted handler, so no session is removed during this loop.
  for (Session* session : sessions_) session->drain();
}

std::uint64_t LoopState::hold(Peak& peak, std::uint64_t count) const {
  constexpr io::Duration memory = std::chrono::seconds(2);
  // Without connections, no further tick would lower the value.
  if (count >= peak.value || idle_timer.now() > peak.until || sessions_.empty()) {
    peak = {.value = count, .until = idle_timer.deadline(memory)};
  }
  return peak.value;
}

void LoopState::report_backlog() {
  if (server.options.traffic == nullptr) return;
  io::Backlog sum;
  for (Session* session : sessions_) sum += session->backlog();
  sum.held_by_network = hold(held_by_network_, sum.held_by_network);
  sum.held_by_pacing = hold(held_by_pacing_, sum.held_by_pacing);
  sum.short_of_cpu =
      hold(held_by_cipher_, cipher_budget.waiters()) >= min_waiters_short_of_cpu || lag_.is_short_of_cpu();
  server.options.traffic->report_backlog(this, sum);
}

void LoopState::on_tick() {
  const io::MonotonicTime now = server.clock->monotonic();
  const io::MonotonicTime previous = std::exchange(last_tick_, sessions_.empty() ? io::MonotonicTime() : now);
  if (previous != io::MonotonicTime()) lag_.add_tick(now - previous - idle_timer.step());
  if (sessions_.empty()) lag_ = {};  // No further tick would end the report.
  report_backlog();
  if (!limits.abandoned_timeout) return;
  // As above, a cancelled task resumes through a posted handler.
  for (Session* session : sessions_) session->cancel_if_abandoned();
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
