// A Stream performs non-blocking I/O on one plain or TLS connection. Each call transfers what it can immediately, or
// reports what to wait for. Use it only on the loop's thread.
#pragma once

#include <sys/uio.h>

#include <memory>
#include <span>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/client_certificate.h"
#include "net/http/transport/socket.h"
#include "net/http/transport/tls.h"

namespace hansa::http {

// The result of one non-blocking operation.
struct Step {
  enum class Kind : std::uint8_t {
    moved,       // At least one byte was transferred.
    want_read,   // Wait until the socket is readable, then retry.
    want_write,  // Wait until the socket is writable, then retry.
    end,         // The remote side closed, or the file being sent ended early.
    failed,      // The connection is broken. See `error`.
  };
  Kind kind = Kind::failed;
  std::size_t bytes = 0;
  int error = 0;  // The errno value, or 0 for a TLS error.

  bool would_block() const { return kind == Kind::want_read || kind == Kind::want_write; }
};

// The TLS state of a connection that is moving to another loop.
struct TlsSession {
  std::shared_ptr<TlsContext> context;
  ssl_st* session = nullptr;  // Owned. It must be passed to Stream::adopt_tls().
};

class Stream {
 public:
  Stream(io::asio::Loop& loop, int descriptor) : socket_(loop, descriptor) {}
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  Socket& socket() { return socket_; }
  bool tls() const { return session_ != nullptr; }
  // Starts a TLS session. See TlsContext::open for `identity`.
  Result<void> start_tls(std::shared_ptr<TlsContext> context, const std::string& identity = {});
  TlsSession release_tls() { return {std::move(context_), std::exchange(session_, nullptr)}; }
  void adopt_tls(TlsSession tls);
  Step handshake();  // Advances the handshake. Returns `moved` when it is complete.
  std::shared_ptr<const ClientCertificate> client_certificate() const;  // Null if there is no verified one.
  std::string_view tls_version() const;  // Such as "1.3", in static storage. Requires a finished handshake.
  bool is_trusted_by(const TlsContext& context) const { return context.trusts_client_of(session_); }
  // Returns why the remote certificate was rejected, or an empty string if it was accepted or there is no TLS.
  std::string verify_failure() const;
  // Reads the first byte without consuming it, to distinguish TLS from plain text.
  Step peek(std::byte& first);

  Step read(Bytes out);
  // Writes a prefix of `parts`. Set `more` if more data follows immediately, to avoid small packets. Without
  // it, later data never joins the last packet, not even when TCP repeats that packet.
  Step write(std::span<const iovec> parts, bool more);
  bool can_send_file() const;
  Step send_file(int file, std::uint64_t offset, std::size_t length);

  // Closes the sending direction.
  void shutdown();
  // Makes the close reset the connection, so that the remote side cannot mistake a partial message for a complete one.
  void abort();
  // Discards received bytes without copying or decrypting them.
  Step discard();

 private:
  Step tls_step(int result);

  Socket socket_;
  std::shared_ptr<TlsContext> context_;
  ssl_st* session_ = nullptr;
  bool broken_ = false;  // Set after a TLS error, after which close_notify must not be sent.
};

}  // namespace hansa::http
