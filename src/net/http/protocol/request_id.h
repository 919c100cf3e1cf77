// The ID of a request, which connects its log lines on all nodes with the response that the client has seen.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/io/random.h"
#include "net/http/protocol/message.h"

namespace hansa::http {

inline constexpr std::string_view request_id_header = "X-Request-Id";
inline constexpr std::size_t max_request_id = 128;  // Bytes.

// Returns the value of X-Request-Id if it consists of letters, digits and "-_.:=+/@". Otherwise returns the trace ID of
// a valid `traceparent` (W3C Trace Context, section 3.2), or else an empty string. The result points into `headers`.
std::string_view received_request_id(const Headers& headers);

// Thread-safe, and takes no lock.
class RequestIds {
 public:
  // Without `random`, every process generates the same sequence.
  explicit RequestIds(io::Random* random);
  // Returns the received ID, or else one that this object has not generated before. An ID is not a secret.
  std::string id_for(const Headers& headers);

 private:
  std::atomic<std::uint64_t> next_;
  const std::uint64_t key_;
};

}  // namespace hansa::http
