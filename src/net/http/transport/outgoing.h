// Sends a request or response body that is read from a ByteSource.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/io/byte_source.h"
#include "net/http/transport/channel.h"

namespace hansa::http {

// The buffer size for a streamed body, which usually comes from a peer.
inline constexpr std::size_t copy_piece = 256 * KiB;
inline constexpr std::uint64_t turn_bytes = 8 * MiB;  // Bytes to send before yielding to other connections.

// Tells a sender when to yield, so that one fast transfer does not monopolize the loop.
struct Turn {
  std::uint64_t bytes = 0;
  bool over(std::uint64_t more) {
    bytes += more;
    if (bytes < turn_bytes) return false;
    bytes = 0;
    return true;
  }
};

struct OutgoingBody {
  std::string_view what;                // Names the body in error messages. Must be a string literal.
  std::optional<std::uint64_t> length;  // If absent, the source is sent to its end.
  bool chunked = false;
  std::function<bool()> should_stop;  // Optional. Called before each piece, and returns true to stop sending.
};

struct OutgoingEnd {
  enum class Kind : std::uint8_t {
    complete,
    stopped,  // should_stop returned true, so the message is incomplete.
    source,   // The source failed or ended before the declared length.
    channel,  // The connection failed.
  };
  Kind kind = Kind::complete;
  std::optional<Error> error;  // Set for `source` and `channel`.
};

// Sends the source's bytes with their framing. The connection can be reused only if the result is `complete`.
io::Task<OutgoingEnd> send_source(Channel& channel, std::shared_ptr<io::ByteSource> source, OutgoingBody body);

}  // namespace hansa::http
