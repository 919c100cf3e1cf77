// A Stream performs non-blocking I/O on one plain or TLS connection. Each call transfers what it can immediately, or
// reports what to wait for. Use it only on the loop's thread.
#pragma once

#include <sys/uio.h>

#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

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

inline constexpr std::size_t tls_record_bytes = 16 * KiB;  // The most data in one record (RFC 8446, section 5.1).
inline constexpr std::size_t max_tls_batch = 256 * KiB;    // The most data that is encrypted for one system call.
// Allows for the header and the tag of each record, even if the client has asked for the shortest ones (RFC 6066).
inline constexpr std::size_t tls_batch_buffer_bytes = max_tls_batch + max_tls_batch / 8;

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
  Step handshake();                // Advances the handshake. Returns `moved` when it is complete.
  bool has_chosen_cipher() const;  // If true, the expensive step of a handshake is usually over.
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
  // Returns true if the connection uses TLS and the kernel does not encrypt for it.
  bool encrypts() const;
  // Returns how many of `wanted` bytes to pass to write_batch() now: those for which the socket has space, and at least
  // one record.
  std::size_t batch_size(std::uint64_t wanted) const;
  // Encrypts all of `data` in `buffer`, which has tls_batch_buffer_bytes, and sends it in one call. If the socket
  // takes less, the stream keeps the rest, and returns want_write with `bytes` set. The caller must then repeat flush()
  // before it uses the stream again. REQUIRES: encrypts(), and `data` has at most max_tls_batch bytes.
  Step write_batch(ConstBytes data, Bytes buffer);
  Step flush();                                                        // Returns `moved` once nothing is left.
  Step send_file(int file, std::uint64_t offset, std::size_t length);  // REQUIRES: !encrypts().

  // Closes the sending direction.
  void shutdown();
  // Makes the close reset the connection, so that the remote side cannot mistake a partial message for a complete one.
  void abort();
  // Discards received bytes without copying or decrypting them.
  Step discard();

 private:
  Step tls_step(int result);
  Step send_records(ConstBytes records);

  Socket socket_;
  std::shared_ptr<TlsContext> context_;
  ssl_st* session_ = nullptr;
  std::unique_ptr<std::vector<std::byte>> unsent_;  // See write_batch(). A pointer keeps idle connections small.
  bool broken_ = false;                             // Set after a TLS error, after which close_notify must not be sent.
};

}  // namespace hansa::http
