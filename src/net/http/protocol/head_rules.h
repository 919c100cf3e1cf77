// The validation rules of head.h that apply to both requests and responses.
#pragma once

#include "net/http/protocol/head.h"

namespace hansa::http {

inline std::unexpected<Refusal> refuse(int status, std::string message) {
  return std::unexpected(Refusal{status, std::move(message)});
}

// Rejects folded lines, lines without a field name and whitespace before the colon. REQUIRES: `text` is a complete
// head.
std::expected<void, Refusal> check_head_lines(std::string_view text);

struct Framing {
  std::optional<std::uint64_t> length;
  bool chunked = false;
};
// Reads Content-Length and Transfer-Encoding. Rejects a head that has both or repeats either.
std::expected<Framing, Refusal> read_framing(const Headers& headers, bool http10);

// Returns true if the sender of `headers` allows the connection to be reused.
bool wants_keep_alive(const Headers& headers, bool http10);

}  // namespace hansa::http
