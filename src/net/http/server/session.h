// A Session serves one client connection from accept to close. Use it only on its loop's thread.
#pragma once

#include "net/http/protocol/head.h"
#include "net/http/server/loop_state.h"
#include "net/http/server/response.h"
#include "net/http/transport/body.h"
#include "net/http/transport/channel.h"

namespace hansa::http {

// After stop(), a connection that has not yet made a request has this long to start one.
inline constexpr io::Duration drain_grace = std::chrono::seconds(1);
// Before closing a connection, the server discards input so that the client can read the response. It stops after
// linger_timeout without data, after linger_bytes, or after Limits::idle_timeout in total. The total is long because
// some clients read the response only after sending their whole body over a slow link.
inline constexpr io::Duration linger_timeout = std::chrono::seconds(2);
inline constexpr std::uint64_t linger_bytes = 64 * MiB;

// After a cut, the connection stays open for up to this long, so that the client receives the queued bytes and the end
// of the stream. The kernel could not deliver them once a stopped container has lost its network.
inline constexpr io::Duration cut_grace = std::chrono::seconds(2);

// What a connection takes along when it moves to the control loop.
struct Established {
  TlsSession tls;
  Connection peer;
  std::shared_ptr<TlsContext> verified_by;
};

// A connection that is newly accepted, or that is moving to the control loop.
struct Accepted {
  int descriptor = -1;
  std::string client;
  std::string network;  // The key for per-client limits. See client_network().
  std::uint16_t port = 0;
  Admission admission = Admission::admitted;  // A connection that is not admitted only gets an error response.
  bool trusted_proxy = false;
  std::unique_ptr<Established> established = nullptr;  // Null for a new connection.
};

// Starts a task that serves the connection until it closes, and then releases its quota. Call it on the loop's thread.
void begin_session(LoopState& loop, Accepted accepted);

class Session {
 public:
  Session(LoopState& loop, Accepted accepted);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  io::Task<void> run();
  // Wakes the session if it is idle, so that it notices that the server is draining.
  void drain();
  // Cancels the running request once its client has been gone for Limits::abandoned_timeout. Call it on every tick.
  void cancel_if_abandoned();
  // Returns what this connection still has to send. Call it on every tick.
  io::Backlog backlog();
  // Returns the client against whose limits the connection counts. It is empty after an exemption.
  const std::string& network() const { return network_; }
  // Passes the connection to the control loop if its last response has asked for that. Call it after run().
  bool move_to_control_loop();

 private:
  class Watched;
  class RequestQuotaGuard;
  enum class End : std::uint8_t {
    close,   // Close immediately. The client expects no more data.
    linger,  // The client may still be sending. Let it read the response before closing.
    cut,     // The response is incomplete, and the client may resume it. Close in order.
    move,    // Continue on the control loop.
    reset,   // The response is incomplete, and must not be resumed. Reset the connection.
  };

  // Performs the TLS handshake. Returns false if the connection must end.
  io::Task<bool> handshake();
  io::Task<void> take_handshake_turn();
  // Waits for the first byte of the next request. Returns false if the connection must end.
  io::Task<bool> await_request();
  // Returns false if a TLS reload has removed the CA that issued the client's certificate.
  bool certificate_still_trusted();
  // Serves one request. Returns true if the connection can be reused.
  io::Task<bool> exchange();
  io::Task<std::expected<Head, Refusal>> read_head(Request& request);
  // Sets request.connection. Behind a trusted proxy, also counts the connection against the limits of the client.
  Admission identify_client(Request& request, const Head& head);
  io::Task<Response> call_handler(Request& request);
  io::Task<Result<void>> send_stream(Response& response, ResponseContext facts);
  // Sends the response and reports its end. Returns false, and sets end_, if the response was cut.
  io::Task<bool> deliver(Request& request, Response& response, ResponseContext facts);
  io::Task<void> refuse(Refusal refusal);
  io::Task<void> close_after_cut();
  io::Task<void> linger(io::Duration limit);

  LoopState& loop_;
  Channel channel_;
  LoopState::Sessions::iterator entry_;
  Connection peer_;
  std::string network_;
  std::shared_ptr<TlsContext> verified_by_;  // The context that verified peer_.certificate. Null if that is null.
  // Set while the request may wait for something other than this connection, and so would not notice its end.
  io::TaskContext* request_context_ = nullptr;
  const Request* handled_ = nullptr;  // Set while the handler runs.
  Tick abandoned_deadline_ = no_deadline;
  std::uint64_t answered_ = 0;
  std::uint32_t pipelined_ = 0;  // Pipelined requests served without waiting.
  End end_ = End::close;
  Admission admission_;
  const bool trusted_proxy_;
  const bool local_;  // The TCP peer is on this machine, and the server does not pace such clients.
  bool idle_ = false;
  // The priority of the response that is being sent, or that the kernel may still be sending.
  std::optional<Priority> sending_;
  bool delivering_ = false;
};

}  // namespace hansa::http
