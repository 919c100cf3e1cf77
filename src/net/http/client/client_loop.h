// The client's per-loop state, including the pool of idle connections. Use it only on the loop's thread.
#pragma once

#include <atomic>
#include <list>

#include "base/mutex.h"
#include "net/http/client/client.h"
#include "net/http/protocol/response_head.h"
#include "net/http/transport/body.h"
#include "net/http/transport/channel.h"

namespace hansa::http {

inline constexpr io::Duration max_abandoned_response_wait = std::chrono::seconds(1);

// Returns the framing of a response's body. `to_head` is true if the request was HEAD.
BodyFraming framing_of(const ResponseHead& head, bool to_head);

// State that all loops of a client share. Thread-safe.
struct ClientShared {
  explicit ClientShared(ClientOptions o);
  const ClientOptions options;
  Limits limits;  // The client's limits in the form that LoopContext takes.
  std::atomic<std::uint64_t> connected = 0;
  std::atomic<std::uint64_t> reused = 0;
  std::atomic<std::uint64_t> generation = 0;  // Incremented by each TLS reload. Older connections are not reused.
  Mutex tls_lock;
  std::shared_ptr<TlsContext> tls HANSA_GUARDED_BY(tls_lock);

  std::shared_ptr<TlsContext> current_tls();
};

// A connection. It keeps its ClientLoop alive.
struct ClientConnection {
  ClientConnection(std::shared_ptr<ClientLoop> l, int descriptor);
  const std::shared_ptr<ClientLoop> loop;
  Channel channel;
  std::optional<IncomingBody> body;  // Of the current response, once its head has arrived.
  std::string target;                // The key in the pool. If empty, the connection is never pooled.
  std::uint64_t generation = 0;
  Tick idle_until = 0;
  bool used = false;  // True if it has carried an earlier request.
};
using ConnectionPtr = std::unique_ptr<ClientConnection>;

class ClientLoop final : public LoopContext {
 public:
  ClientLoop(std::shared_ptr<ClientShared> s, io::asio::Loop& l, io::Executor& e)
      : LoopContext(l, e, s->limits, s->options.traffic, s->options.pacer, [this] { close_expired(); }),
        shared(std::move(s)) {}
  const std::shared_ptr<ClientShared> shared;

  // Returns the most recently used idle connection to `target` that still appears open, or null.
  ConnectionPtr take(const std::string& target);
  // Adds the connection to the pool, or closes it if it cannot be pooled. REQUIRES: its last response was fully read.
  void keep(ConnectionPtr connection);
  // Like keep(), once the rest of the response has arrived. See ClientLimits::abandoned_body_bytes.
  // REQUIRES: the request was sent completely and was not HEAD.
  void abandon(ConnectionPtr connection);
  void close();  // Closes all idle connections and disables pooling.

 private:
  void close_expired();
  void collect_abandoned();
  std::list<ConnectionPtr> abandoned_;  // Each is closed after its idle_until.
  std::list<ConnectionPtr> idle_;       // Most recently used first.
  bool closed_ = false;
};

struct ClientTarget {
  std::string host;
  std::string port;
};
// Parses "host:port". Returns nullopt if it is malformed.
std::optional<ClientTarget> parse_target(std::string_view address);

// Opens a connection, with TLS if `tls` is set. Fails with unavailable or cancelled.
io::Task<Result<ConnectionPtr>> connect(std::shared_ptr<ClientLoop> loop, std::string address,
                                        std::shared_ptr<TlsContext> tls, std::string identity);

}  // namespace hansa::http
