#include "net/http/server/server.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/io/asio/scheduling.h"
#include "base/io/control_loop.h"
#include "base/io/problems.h"
#include "base/io/wait.h"
#include "base/mutex.h"
#include "net/http/server/client_network.h"
#include "net/http/server/listener.h"
#include "net/http/server/loop_state.h"
#include "net/http/server/session.h"

namespace hansa::http {
namespace {

// Accepts connections on one event loop.

// The pause after accept fails for lack of descriptors or memory. It avoids a busy loop.
constexpr io::Duration exhausted_pause = std::chrono::milliseconds(100);
constexpr int accepts_per_turn = 64;
// Limits unsent data in the kernel per connection. Without a limit, a client that stops reading pins megabytes. A lower
// limit causes more wakeups (docs/design/performance.md).
constexpr std::uint64_t max_unsent_bytes = 1 * MiB;
// On a paced link the limit is lower, so that a slow client does not collect tokens for bytes that leave much later.
constexpr std::uint64_t min_unsent_bytes = 64 * KiB;

int unsent_limit(const Pacer* pacer) {
  const std::uint64_t wanted = pacer == nullptr ? max_unsent_bytes : 2 * pacer->max_grant();
  return static_cast<int>(std::clamp(wanted, min_unsent_bytes, max_unsent_bytes));
}

LoopState& least_loaded(LoopState& own) {
  LoopState* best = &own;
  for (const auto& loop : own.server.loops) {
    if (loop.get() == own.server.control) continue;
    if (loop->open.load(std::memory_order_relaxed) < best->open.load(std::memory_order_relaxed)) best = loop.get();
  }
  return *best;
}

void refuse_session(LoopState& own, Accepted accepted) {
  if (own.refusals >= refusals_per_loop) {
    ::close(accepted.descriptor);
    return;
  }
  ++own.refusals;
  begin_session(own, std::move(accepted));
}

void assign_connection(LoopState& own, int descriptor, const sockaddr_storage& from) {
  const int on = 1;
  const int unsent_bytes = unsent_limit(own.pacer);
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof unsent_bytes);
  ::setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  PeerAddress peer = peer_address(from);
  const bool trusted_proxy = is_trusted_proxy(peer.address, own.server.options.trusted_proxies);
  std::string network = trusted_proxy ? std::string() : client_network(peer.address);
  const Admission admission = own.server.admit(network);
  Accepted accepted{.descriptor = descriptor,
                    .client = std::move(peer.address),
                    .network = std::move(network),
                    .port = peer.port,
                    .admission = admission,
                    .trusted_proxy = trusted_proxy};
  if (admission != Admission::admitted) return refuse_session(own, std::move(accepted));
  own.server.accepted.fetch_add(1, std::memory_order_relaxed);
  LoopState& chosen = least_loaded(own);
  chosen.open.fetch_add(1, std::memory_order_relaxed);
  if (&chosen == &own) return begin_session(own, std::move(accepted));
  chosen.executor.post([&chosen, moved = std::move(accepted)]() mutable { begin_session(chosen, std::move(moved)); });
}

enum class AcceptOutcome : std::uint8_t { drained, busy, exhausted };

// Accepts up to `limit` pending connections.
AcceptOutcome accept_some(LoopState& loop, int listener, int limit) {
  for (int i = 0; i < limit; ++i) {
    sockaddr_storage from{};
    socklen_t length = sizeof from;
    const int descriptor =
        ::accept4(listener, reinterpret_cast<sockaddr*>(&from), &length, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (descriptor >= 0) {
      assign_connection(loop, descriptor, from);
      continue;
    }
    if (errno == EAGAIN || errno == EWOULDBLOCK) return AcceptOutcome::drained;
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
      loop.server.log.warn("failed to accept a connection; raise the limit of open files",
                           {{"error", std::strerror(errno)}});
      problems::note_failure(loop.server.log,
                             {.type = problems::named("out_of_files"),
                              .text = "has run out of open files and cannot accept connections; raise their limit",
                              .lifetime = problems::default_min_duration});
      return AcceptOutcome::exhausted;
    }
    // Other errors, such as ECONNABORTED, affect only the connection being accepted.
  }
  return AcceptOutcome::busy;
}

// Takes ownership of the listening socket `descriptor` and accepts connections until cancelled, then accepts one last
// batch. Each connection is assigned to the loop with the fewest connections.
io::Task<void> accept_loop(LoopState& loop, int descriptor) {
  Socket listener(loop.loop, descriptor);
  for (bool running = true; running;) {
    const AcceptOutcome outcome = accept_some(loop, descriptor, accepts_per_turn);
    if (outcome == AcceptOutcome::exhausted) {
      const auto slept = co_await io::sleep_for(exhausted_pause);
      running = slept.has_value();
    } else if (outcome == AcceptOutcome::busy) {
      co_await io::yield();
    } else {
      const Wake wake = co_await listener.wait(Ready::read, no_deadline);
      running = wake == Wake::ready;
    }
  }
  accept_some(loop, descriptor, accepts_per_turn);
}

io::Task<void> stop_accepting(LoopState& loop) {
  co_await loop.acceptors.close();
}

io::Task<void> begin_drain(LoopState& loop) {
  loop.draining = true;
  loop.wake_idle();
  loop.drain_timer = loop.executor.start_timer(loop.limits.drain_timeout, [&loop] { loop.connections.cancel(); });
  co_return;
}

io::Task<void> finish_drain(LoopState& loop) {
  co_await loop.connections.join();
  loop.executor.cancel_timer(loop.drain_timer);
  loop.report_backlog();
  loop.idle_timer.stop();
}

class RealServer final : public Server {
 public:
  RealServer(io::asio::EventLoops& loops, ServerOptions options, Handler handler, Logger& log)
      : state_(std::move(options), std::move(handler), log) {
    for (std::size_t i = 0; i < loops.size(); ++i) {
      state_.loops.push_back(std::make_unique<LoopState>(state_, loops.loop(i), loops.executor(i)));
    }
    if (loops.control() == nullptr) return;
    state_.loops.push_back(std::make_unique<LoopState>(state_, *loops.control_loop(), loops.control()->executor()));
    state_.control = state_.loops.back().get();
    state_.control->executor.post(io::asio::block_sigpipe);
  }
  ~RealServer() override { stop(); }

  Result<void> start() {
    if (state_.options.tls) {
      HANSA_TRY(auto context, TlsContext::load(*state_.options.tls));
      const MutexLock lock(state_.tls_lock);
      state_.tls = std::move(context);
    }
    const ServerOptions& options = state_.options;
    const std::size_t count = state_.loops.size() - (state_.control != nullptr ? 1 : 0);
    HANSA_TRY(Listeners listeners, options.inherited_socket ? share_listener(*options.inherited_socket, count)
                                                            : open_listeners(options.address, options.port, count));
    port_ = listeners.port;
    const MutexLock lock(stop_lock_);
    running_ = true;
    for (std::size_t i = 0; i < count; ++i) {
      LoopState& loop = *state_.loops[i];
      loop.executor.post([&loop, descriptor = listeners.descriptors[i]] {
        io::asio::block_sigpipe();
        loop.acceptors.spawn("http accept", accept_loop(loop, descriptor));
      });
    }
    return {};
  }

  std::uint16_t port() const override { return port_; }

  Result<void> reload_tls() override {
    if (!state_.options.tls) {
      return make_error(ErrorCode::unsupported, Subject::config, "this listener has no TLS to reload");
    }
    HANSA_TRY(auto fresh, TlsContext::load(*state_.options.tls));
    const MutexLock lock(state_.tls_lock);
    state_.tls = std::move(fresh);
    return {};
  }

  void stop() override {
    const MutexLock lock(stop_lock_);
    if (!std::exchange(running_, false)) return;
    // Finish each phase on all loops before the next, because an acceptor can assign a connection to any loop.
    for (auto& loop : state_.loops) io::asio::run_and_wait(loop->executor, stop_accepting(*loop));
    for (auto& loop : state_.loops) io::asio::run_and_wait(loop->executor, begin_drain(*loop));
    for (auto& loop : state_.loops) io::asio::run_and_wait(loop->executor, finish_drain(*loop));
  }

  Counters counters() const override {
    return {.connections = state_.open_connections(),
            .accepted = state_.accepted.load(std::memory_order_relaxed),
            .refused = state_.refused.load(std::memory_order_relaxed),
            .refused_clients = state_.refused_clients.load(std::memory_order_relaxed)};
  }

 private:
  ServerState state_;
  std::uint16_t port_ = 0;
  Mutex stop_lock_;
  bool running_ HANSA_GUARDED_BY(stop_lock_) = false;
};

}  // namespace

Result<std::unique_ptr<Server>> listen(io::asio::EventLoops& loops, ServerOptions options, Handler handler,
                                       Logger& log) {
  auto server = std::make_unique<RealServer>(loops, std::move(options), std::move(handler), log);
  HANSA_RETURN_IF_ERROR(server->start());
  return server;
}

}  // namespace hansa::http
