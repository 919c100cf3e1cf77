// The part of a blob that a request asks for, computed before the blob's size is known. The registry uses it to choose
// the member that serves the request, and to decide whether a partly fetched blob may be streamed.
#pragma once

#include <cstdint>
#include <limits>
#include <string_view>

namespace hansa::api::distribution {

struct PullSpan {
  std::uint64_t offset = 0;
  std::uint64_t length = std::numeric_limits<std::uint64_t>::max();  // The default extends to the end of the blob.
  bool operator==(const PullSpan&) const = default;
};

// Returns the span for the value of a Range header. The span reaches the end of the blob only if the response ends with
// the blob's last bytes. Unverified bytes may be sent only in such a response, because its last bytes are withheld
// until the digest is verified (P4).
PullSpan span_of(std::string_view range);

// Returns N if the value of a Range header is "bytes=-N", and otherwise 0.
std::uint64_t suffix_of(std::string_view range);

}  // namespace hansa::api::distribution
