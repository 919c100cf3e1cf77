// Parses a request head (request line and header fields) without performing I/O. Boost.Beast provides the grammar.
// These stricter rules prevent request smuggling, in which a proxy and this server disagree on where a request ends
// (RFC 9112, 11.2):
//
// - Every line ends in CRLF. Bare CR, bare LF, NUL and other control characters are rejected.
// - Folded lines, whitespace before the colon and fields without a name are rejected.
// - Content-Length occurs at most once, contains only digits, and is not combined with Transfer-Encoding.
// - Transfer-Encoding occurs at most once, is exactly "chunked", and is not allowed in HTTP/1.0.
// - HTTP/1.1 requires exactly one Host field. The host of an absolute URL overrides it.
#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "net/http/protocol/message.h"

namespace hansa::http {

inline constexpr std::size_t max_target = 16 * 1024;  // Bytes of the request target. Longer ones get status 414.

// The error response to a request that does not reach a handler. The connection is closed after it.
struct Refusal {
  int status = 400;
  std::string message;
};

struct HeadLimits {
  std::size_t bytes = 64 * 1024;
  std::size_t fields = 128;
};

// Finds the end of a head that arrives incrementally, examining each byte once.
class HeadScanner {
 public:
  explicit HeadScanner(HeadLimits limits) : limits_(limits) {}
  // Returns the length of the head including its empty line, or 0 if it is incomplete. `text` is everything received
  // since the start of the head. The caller must skip empty lines before the request line.
  std::expected<std::size_t, Refusal> scan(std::string_view text);

 private:
  HeadLimits limits_;
  std::size_t scanned_ = 0;
  std::size_t line_start_ = 0;
  std::size_t lines_ = 0;
};

struct Head {
  bool http10 = false;
  bool keep_alive = true;        // The client wants to reuse the connection.
  bool expect_continue = false;  // The client waits for "100 Continue".
};

// Parses a complete head (as found by HeadScanner) into `request`: method, target, segments, query, headers,
// content_length and chunked.
std::expected<Head, Refusal> parse_head(std::string_view text, Request& request);

}  // namespace hansa::http
