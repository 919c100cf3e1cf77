// The request and response types that handlers use. They are independent of OCI. This header must not include Boost or
// socket headers.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/client_certificate.h"
#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/io/traffic.h"
#include "base/result.h"

namespace hansa::http {

enum class Method : std::uint8_t { get, head, post, put, patch, del, options, other };
std::string_view to_string(Method method);

// Header fields in order of arrival. Names are case-insensitive.
class Headers {
 public:
  void add(std::string name, std::string value) { fields_.emplace_back(std::move(name), std::move(value)); }
  void set(std::string_view name, std::string value);  // Replaces all fields with this name.
  void reserve(std::size_t count) { fields_.reserve(count); }
  // Returns the first value of the field.
  std::optional<std::string_view> get(std::string_view name) const;
  std::vector<std::string_view> all(std::string_view name) const;
  const std::vector<std::pair<std::string, std::string>>& fields() const { return fields_; }

 private:
  std::vector<std::pair<std::string, std::string>> fields_;
};

// Percent-decoded query parameters, in order. '+' is not decoded to a space, because digests and tags contain no
// spaces. A name or value with a malformed escape stays as it was sent, so it matters only to a handler that reads it.
class Query {
 public:
  static Query parse(std::string_view text);
  std::optional<std::string_view> get(std::string_view name) const;  // Returns the first value.
  std::vector<std::string_view> all(std::string_view name) const;
  bool has(std::string_view name) const { return get(name).has_value(); }
  const std::vector<std::pair<std::string, std::string>>& fields() const { return fields_; }

 private:
  std::vector<std::pair<std::string, std::string>> fields_;
};

struct Connection {
  // The client's IP address: that of the TCP peer, or the one that a trusted proxy names (see client_address()). IPv4
  // is in dotted form, even on a dual-stack listener.
  std::string client;
  std::uint16_t client_port = 0;  // Of the TCP peer.
  bool tls = false;
  // The client certificate, verified against TlsFiles::client_ca. Null if the client sent none.
  std::shared_ptr<const ClientCertificate> certificate;
  std::string_view tls_version = {};  // "1.2" or "1.3" in static storage, or empty without TLS.
  // The TCP peer is a trusted proxy, or it speaks HTTP/1.0, as nginx does by default and no registry client does.
  bool may_be_proxy = false;
  // Set if a cache node relays the request, which adds forwarding fields: whether anything else suggests a proxy.
  std::optional<bool> proxy_besides_cache_node = std::nullopt;
};

// How a cache node that is not trusted reached this server with the request of one of its clients.
struct Relay {
  std::string claimed_client;              // The address of the client, according to the cache node.
  std::vector<std::string> forwarded_for;  // The elements of X-Forwarded-For.
  std::string_view tls_version;            // As in Connection.
};

struct Request {
  Method method = Method::get;
  std::string target;  // The path and query as sent, without the scheme and host of an absolute URL. "*" for OPTIONS *.
  // The path split at '/', each segment percent-decoded on its own, so that %2F never becomes a separator. "/v2/" is
  // {"v2", ""}.
  std::vector<std::string> segments;
  Query query;
  Headers headers;
  std::optional<std::uint64_t> content_length;  // Absent if the body is chunked or there is none.
  bool chunked = false;
  Connection connection;
  // Set if a cache node that is not trusted relays the request. `connection` then has the address of the cache node,
  // and the TLS version that the cache node claims for its client.
  std::shared_ptr<const Relay> relay = nullptr;
  // Streams the body from the socket. Never null in a handler. The first read sends "100 Continue" if the client
  // expects it. After the handler returns, the server discards a limited amount of unread data or closes the
  // connection. Reads fail with invalid for bad chunk framing, disconnected for a truncated body, and timeout for a
  // stalled one.
  io::ByteSource* body = nullptr;
  // Stops counting this connection against the limits of its client. A handler calls it once it has authenticated
  // another member of the cluster. Null if the request did not come from a server.
  std::function<void()> exempt_from_client_limits = nullptr;
  // A handler sets this while it looks for a blob, so that the server counts the request as a waiting download.
  bool awaits_blob = false;
  // A handler that measures its requests sets this. The server then adds the waits during the response.
  io::RequestTrace trace = {};

  std::string_view path() const;  // Returns the target without the query.
};

// A range of a file, sent with sendfile where possible. `keep` owns whatever keeps the descriptor open.
//
// The file is sent in pieces of at most 512 KiB that end at multiples of that size. The server awaits `prepare` with
// the file offset of each piece before sending it, which lets the caller verify the data. If `prepare` fails for the
// first piece, the response is 503. A later failure cuts the response (see Delivery).
struct FileBody {
  int descriptor = -1;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  std::shared_ptr<void> keep;
  std::function<io::Task<Result<void>>(std::uint64_t offset, std::uint64_t length)> prepare;
  // If nonzero, caps the first piece, so that a response whose data is still arriving starts early.
  std::uint64_t first_piece = 0;
  // Optional. If `prepare` fails with ErrorCode::range, the file lacks that piece, and the source that this returns for
  // its offset supplies all remaining bytes.
  std::function<std::shared_ptr<io::ByteSource>(std::uint64_t offset, std::uint64_t length)> rest = nullptr;
};

// A body read from a source. Without `length` it is sent chunked, or delimited by closing the connection for HTTP/1.0.
// If the source fails or ends before `length`, the response is cut (see Delivery).
struct StreamBody {
  std::shared_ptr<io::ByteSource> source;
  std::optional<std::uint64_t> length;
};

using Body = std::variant<std::monostate, std::string, std::shared_ptr<const std::string>, FileBody, StreamBody,
                          std::vector<std::variant<std::string, FileBody>>>;  // The vector is for multipart/byteranges.

// Who waits for a body. It decides what goes first on a paced link (net/http/pacing/schedule.h).
enum class Priority : std::uint8_t {
  interactive,  // Any answer to a client other than a blob. It goes first, up to a share for each client.
  peer,         // A transfer between nodes for which a client waits. It goes first.
  download,     // A blob for a client. The earliest pull goes first.
  background,   // A repair, a backup, or a copy for a standby. It has a guaranteed share, and gets what is left.
};

struct Transfer {
  Priority priority = Priority::interactive;
  std::string repository = {};  // Of a download. With the client's address, it identifies the pull.
  io::Duration pull_age{};      // How long ago the pull began at the member that redirected the client.
};

// Why a request has failed, for the logs. The server does not send it. It must not contain a secret.
struct Failure {
  std::string_view code;  // In static storage, such as "DENIED".
  std::string message;
  std::string refused_by = {};  // The kind of rule that has refused the request, if any.
};

// How a response ended.
//
// The server cuts a response that it cannot finish. If the length was declared, it closes the connection in order: the
// client sees that bytes are missing (RFC 9112, section 8), and containerd then resumes, which it does not after a
// reset. The server resets the connection if no length was declared, if the client has stopped reading, and if the body
// fails with ErrorCode::invalid or corrupt, because the bytes that the client has may then be wrong (H11).
struct Delivery {
  int status = 0;           // Differs from the handler's status if the content turned out to be unreadable.
  std::uint64_t bytes = 0;  // Of the body and its chunk framing, as far as they were written to the connection.
  std::optional<io::CutReason> cut = std::nullopt;
  std::string error = {};            // Describes the cut.
  const Failure* failure = nullptr;  // That of the response which was sent.
};

struct Response {
  int status = 200;
  Headers headers;  // The server sets Content-Length, Transfer-Encoding, Connection and Date itself.
  Body body;
  // For a HEAD response with an empty `body`, the Content-Length that GET would return.
  std::optional<std::uint64_t> head_length;
  bool close = false;  // Closes the connection after this response.
  // The control loop serves the further requests of this connection, if the server has one (base/io/control_loop.h).
  // Set it only for an authenticated member, whose requests on this connection are all as cheap as a heartbeat.
  bool is_control = false;
  Transfer transfer = {};
  std::optional<Failure> failure = std::nullopt;
  // Optional. The server calls it once, on the connection's loop, when the response has ended or has been cut.
  std::function<void(const Request&, const Delivery&)> on_end = nullptr;
};

}  // namespace hansa::http
