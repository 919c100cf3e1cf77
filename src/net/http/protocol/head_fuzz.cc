// Checks that any input is accepted or rejected as a request head, and that an accepted body has one framing.
#include <cstdint>

#include "base/assert.h"
#include "net/http/protocol/head.h"
#include "net/http/protocol/message.h"

namespace {

// Scans in pieces of `step` bytes and returns the head's length, or 0. The limits are small so that short inputs hit
// them.
std::size_t scan(std::string_view text, std::size_t step) {
  hansa::http::HeadScanner scanner({.bytes = 200, .fields = 4});
  for (std::size_t arrived = 0; arrived < text.size(); arrived += step) {
    const auto length = scanner.scan(text.substr(0, arrived + step));
    if (!length || *length != 0) return length.value_or(0);
  }
  return 0;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::http;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  HANSA_ASSERT(scan(text, 1) == scan(text, size), "the result must not depend on how the input is split");
  HeadScanner scanner(HeadLimits{});
  const auto length = scanner.scan(text);
  if (!length || *length == 0) return 0;
  HANSA_ASSERT(*length <= size, "the head must end within the input");
  Request request;
  if (!parse_head(text.substr(0, *length), request)) return 0;
  HANSA_ASSERT(!(request.chunked && request.content_length), "a body is chunked or has a length, never both");
  const auto declared = request.headers.get("Content-Length");
  HANSA_ASSERT(declared.has_value() == request.content_length.has_value(), "a declared Content-Length must be used");
  HANSA_ASSERT(request.headers.get("Transfer-Encoding").has_value() == request.chunked,
               "a declared Transfer-Encoding must be used");
  for (const auto& segment : request.segments) {
    HANSA_ASSERT(segment.size() <= max_target, "segments are within the target");
  }
  return 0;
}
