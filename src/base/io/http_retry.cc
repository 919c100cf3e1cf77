#include "base/io/http_retry.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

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
  std::uint32_t seconds = 0;
  const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), seconds);
  if (error != std::errc() || end != text->data() + text->size()) return std::nullopt;
  return std::chrono::seconds(seconds);
}

Duration backoff_delay(const RetryPolicy& policy, int failures, Random& random) {
  Duration bound = policy.first_delay;
  for (int failure = 1; failure < failures && bound < policy.max_delay; ++failure) bound *= 2;
  const auto nanoseconds = static_cast<std::uint64_t>(std::min(bound, policy.max_delay).count());
  return Duration(static_cast<Duration::rep>(random.below(nanoseconds + 1)));
}

}  // namespace hansa::io
