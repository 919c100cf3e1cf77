// An HTTP/1.1 client over TCP or TLS that runs on the caller's event loop. Idle connections are pooled per loop and
// target. Bodies stream in both directions without passing through a parser.
//
//   HANSA_CO_TRY(auto response, co_await client.send("10.0.0.7:5001", std::move(request)));
//
// The error code tells the caller what happened to the request:
//   unavailable   Nothing was sent, because name resolution, the connection or the TLS handshake failed.
//   ambiguous     Some or all of the request was sent, and no valid response arrived in time.
//   cancelled     The task was cancelled. The server may have processed the request.
//   other codes   The request was malformed, or its body source failed with this error and the request was aborted.
//
// An `idempotent` request is retried once on a new connection if a pooled connection turns out to be closed before any
// of the body was sent and before any response byte arrived. If the response starts before the whole request body is
// sent, the client stops sending and does not reuse the connection.
//
// Thread safety: call send() on one of the client's loops, and read the response body on that same loop. The body may
// be destroyed on any thread.
#pragma once

#include "base/io/traffic.h"
#include "net/http/protocol/message.h"
#include "net/http/transport/tls.h"

namespace hansa::http {

class Pacer;  // See net/http/pacing/pacer.h.

// As in the server, timeouts limit inactivity and not the total duration of a transfer.
struct ClientLimits {
  std::size_t header_bytes = 64 * 1024;  // Maximum size of a response head.
  std::size_t header_fields = 128;
  std::size_t max_idle_per_target = 8;                       // Idle connections per loop and target.
  std::size_t max_idle = 64;                                 // Idle connections per loop, across all targets.
  io::Duration connect_timeout = std::chrono::seconds(5);    // Per address, including the TLS handshake.
  io::Duration response_timeout = std::chrono::seconds(60);  // From the last request byte to the response head.
  io::Duration transfer_timeout = std::chrono::seconds(60);  // Maximum time without progress on a body.
  io::Duration idle_timeout = std::chrono::seconds(60);      // How long a connection stays in the pool.
  // If a caller cancels a request that was sent completely, or drops its response, the connection still returns to the
  // pool, provided that the response ends within a second and its body has at most this many bytes. With 0, the
  // connection is closed at once, so that the server can stop its work.
  std::size_t abandoned_body_bytes = 0;
};

struct ClientOptions {
  std::optional<ClientTls> tls;  // If absent, the client uses plain TCP.
  ClientLimits limits;
  io::Traffic* traffic = nullptr;  // Optional counter of body bytes. Must outlive the client.
  Pacer* pacer = nullptr;          // If set, request bodies are paced with Priority::peer.
};

struct ClientRequest {
  Method method = Method::get;
  std::string target = "/";
  Headers headers;  // Must not contain Host, Content-Length, Transfer-Encoding, Connection or Expect.
  std::shared_ptr<io::ByteSource> body;
  std::optional<std::uint64_t> length;  // Length of the body. If absent, the body is sent chunked.
  // Sends the body only after "100 Continue", so that a rejected request transfers no data.
  bool expect_continue = false;
  bool idempotent = false;
  bool pooled = true;  // If false, the request gets a new connection, which is closed afterwards.
  // The host name or IP address that the server's certificate must match. Defaults to the host of the address.
  std::string identity;
  // If set, the client uses TLS and trusts only the CA with this fingerprint (see TlsContext::pinned_client). The
  // connection is not pooled.
  std::string pinned_ca;
};

struct ClientResponse {
  int status = 0;
  Headers headers;
  std::optional<std::uint64_t> content_length;
  // Never null. Reads fail with disconnected, timeout, cancelled, or invalid for bad framing. Reading to the end
  // returns the connection to the pool.
  std::shared_ptr<io::ByteSource> body;
};

// Sends requests. The simulator has its own implementation.
class Sender {
 public:
  virtual ~Sender() = default;
  // Sends `request` to `address`, which is "host:port" with an IPv6 host in brackets. Returns once the response head
  // has arrived.
  virtual io::Task<Result<ClientResponse>> send(std::string address, ClientRequest request) = 0;
};

class ClientLoop;

class Client final : public Sender {
 public:
  // Creates a client. Blocks while it reads the TLS files. `loops` must outlive the client.
  static Result<std::unique_ptr<Client>> make(io::asio::EventLoops& loops, ClientOptions options);
  // Closes pooled connections. REQUIRES: no send() is in progress, the caller is not on one of the loops, and the loops
  // are either all running or all stopped.
  ~Client() override;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  io::Task<Result<ClientResponse>> send(std::string address, ClientRequest request) override;

  // Reloads the TLS files. Existing connections are not reused afterwards. On failure nothing changes. Blocks, and may
  // be called from any thread.
  Result<void> reload_tls();

  struct Counters {
    std::uint64_t connected = 0;  // Connections established.
    std::uint64_t reused = 0;     // Requests sent on a pooled connection.
  };
  Counters counters() const;

 private:
  struct State;
  Client(io::asio::EventLoops& loops, ClientOptions options);
  std::shared_ptr<State> state_;
};

}  // namespace hansa::http
