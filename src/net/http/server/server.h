// An HTTP/1.1 server over TCP and TLS, built on Boost.Asio. Each event loop has its own listening socket
// (SO_REUSEPORT). Bodies bypass the parser. Request bodies are received directly into the handler's buffer, and files
// are sent with sendfile.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/traffic.h"
#include "base/log.h"
#include "base/per_client_quota.h"
#include "base/result.h"
#include "net/http/protocol/address_range.h"
#include "net/http/protocol/message.h"

namespace hansa::io::asio {
class EventLoops;
}

namespace hansa::http {

class Pacer;  // See net/http/pacing/pacer.h.

inline constexpr std::size_t default_connections = 20'000;
inline constexpr std::size_t client_min_progress = 16 * 1024;  // Bytes per minute, or 2.2 kbit/s.

// The server's resource limits (P11). Transfer timeouts limit inactivity and not total time, so a large, slow transfer
// can finish.
struct Limits {
  std::size_t header_bytes = 64 * 1024;  // The request line and all fields together.
  std::size_t header_fields = 128;
  std::size_t connections = default_connections;  // Across all loops. Excess connections get 503 and are closed.
  // The limit for one client (client_network.h), or 0 for none. It shrinks when other clients have many connections
  // (base/per_client_quota.h). Excess connections get 429 and are closed. A connection runs one request at a time, even
  // with pipelining, so this also limits a client's concurrent requests.
  std::size_t connections_per_client = default_client_quota(default_connections);
  // The limit on file descriptors for all connections, or 0 for none. A connection counts as one, plus one during a
  // request for the blob that it sends or the peer that it calls. It is divided among clients like `connections`. A
  // request that exceeds it is rejected and its connection is closed.
  std::size_t files = 0;
  std::size_t drain_body = 1024 * 1024;  // Maximum unread request bytes to discard in order to reuse a connection.
  // The time allowed from the first to the last byte of a head, and for discarding an unread body.
  io::Duration header_timeout = std::chrono::seconds(10);
  io::Duration idle_timeout = std::chrono::seconds(120);     // Between requests.
  io::Duration transfer_timeout = std::chrono::seconds(60);  // Maximum time without progress in either direction.
  io::Duration drain_timeout = std::chrono::seconds(30);     // How long stop() waits for active requests.
  // The request body bytes that must arrive to restart transfer_timeout. This prevents a client from holding a
  // connection forever by sending one byte a minute. Time in which the handler is not reading does not count.
  std::size_t min_progress = 0;  // If 0, any byte restarts the timeout.
  // How long a request may go on after its client has closed the connection, before its task is cancelled. The delay
  // serves clients that close only their sending side. If absent, the request always runs to its end.
  std::optional<io::Duration> abandoned_timeout = std::nullopt;
};

struct TlsFiles {
  std::string certificate;  // Path of the PEM certificate chain.
  std::string key;          // Path of the PEM private key.
  std::string client_ca;    // Path of the PEM CA for client certificates. If empty, none are requested.
};

struct ServerOptions {
  std::string address = "127.0.0.1";  // An IP address or host name. If empty, all IPv4 and IPv6 addresses.
  std::uint16_t port = 0;             // If 0, the kernel chooses. See Server::port().
  std::optional<TlsFiles> tls;
  Limits limits;
  io::Traffic* traffic = nullptr;  // Optional counter of body bytes and downloads. Must outlive the server.
  Pacer* pacer = nullptr;          // If null, nothing is paced.
  // If false, the pacer neither delays nor counts the responses to a client on this machine, unless the request shows a
  // sign of a proxy.
  bool paces_local_clients = true;
  // A listening TCP or Unix socket that replaces `address` and `port`. The server duplicates it and leaves it open.
  std::optional<int> inherited_socket = std::nullopt;
  // The proxies whose X-Forwarded-For names the client. The connection of such a proxy counts against the limits of a
  // client only while it carries a request of that client.
  std::vector<AddressRange> trusted_proxies = {};
};

// Handles a request on the connection's loop. Transport errors (disconnected, timeout) surface when reading
// request.body. The handler must not use the request after it returns.
using Handler = std::function<io::Task<Response>(Request& request)>;

class Server {
 public:
  virtual ~Server() = default;
  virtual std::uint16_t port() const = 0;
  // Reloads the TLS files. On failure the old ones stay in use. Thread-safe.
  virtual Result<void> reload_tls() = 0;
  // Stops accepting connections, closes idle ones, waits up to drain_timeout for active requests and then cancels the
  // rest. Blocks, so it must not be called on one of the loops.
  virtual void stop() = 0;
  struct Counters {
    std::uint64_t connections = 0;  // Currently open.
    std::uint64_t accepted = 0;
    std::uint64_t refused = 0;          // Rejected because of any limit.
    std::uint64_t refused_clients = 0;  // The subset rejected because of a per-client limit.
  };
  virtual Counters counters() const = 0;
};

// Starts a server that runs until stop() or destruction. `loops` and `log` must outlive it, and the loops must still be
// running when it stops. Each new connection goes to the loop with the fewest. SIGPIPE is masked on the loop threads,
// because sendfile can raise it.
//
// Blocks while it resolves the address and reads files. Fails with a message that suggests a fix if, for example, the
// port is in use, the certificate is unreadable or the key does not match.
Result<std::unique_ptr<Server>> listen(io::asio::EventLoops& loops, ServerOptions options, Handler handler,
                                       Logger& log);

}  // namespace hansa::http
