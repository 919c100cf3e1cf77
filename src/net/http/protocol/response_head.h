// Parses a response head (status line and header fields) for the client. The strict rules of head.h apply here too,
// because an ambiguous response allows response smuggling.
#pragma once

#include "net/http/protocol/head.h"

namespace hansa::http {

struct ResponseHead {
  int status = 0;
  Headers headers;
  bool keep_alive = true;
  std::optional<std::uint64_t> content_length;
  bool chunked = false;

  bool interim() const { return status < 200; }
};

// Parses a complete head, as found by HeadScanner. Only the message of a returned Refusal is meaningful.
std::expected<ResponseHead, Refusal> parse_response_head(std::string_view text);

// Returns true if a response with this head can have a body. `to_head` is true if the request was HEAD.
bool may_have_body(const ResponseHead& head, bool to_head);

}  // namespace hansa::http
