#include "base/io/http_retry.h"

#include <cstdint>

#include "base/io/backoff.h"
#include "base/strings.h"

namespace hansa::io {

bool is_transient(ErrorCode code) {
  return code == ErrorCode::unavailable || code == ErrorCode::too_many || code == ErrorCode::timeout ||
         code == ErrorCode::disconnected;
}

bool is_transient_status(int status) {
  return status == 408 || status == 429 || status == 500 || (status >= 502 && status <= 504);
}

std::optional<Duration> retry_after(const HttpHeaders& headers) {
  const auto text = find_header(headers, "Retry-After");
  if (!text) return std::nullopt;
  const auto seconds = strings::parse_number<std::uint32_t>(*text);
  if (!seconds) return std::nullopt;
  return std::chrono::seconds(*seconds);
}

Duration backoff_delay(const RetryPolicy& policy, int failures, Random& random) {
  return full_jitter(doubled(policy.first_delay, static_cast<std::uint64_t>(failures - 1), policy.max_delay), random);
}

}  // namespace hansa::io
