// The checks are apart from the client, so that the fuzz target of the configuration needs few sources.
#include <cmath>

#include "net/upstream/credentials/provider.h"
#include "net/upstream/remote/remote_client.h"
#include "net/upstream/remote/url.h"

namespace hansa::upstream::remote {

Result<void> check_settings(const Settings& settings) {
  HANSA_TRY(const auto addresses, parse_addresses(settings));
  const auto wrong = [&settings](const char* problem) {
    return make_error(ErrorCode::invalid, settings.section + problem);
  };
  constexpr io::Duration zero{};
  if (settings.max_retries < 0) return wrong(".maxRetries must not be negative");
  if (settings.retry_delay < zero) return wrong(".retryDelay must not be negative");
  if (settings.max_retry_delay.value_or(zero) < zero) return wrong(".maxRetryDelay must not be negative");
  if (settings.response_header_timeout <= zero) return wrong(".responseHeaderTimeout must be positive");
  if (settings.sync_timeout <= zero) return wrong(".syncTimeout must be positive");
  if (settings.concurrent_requests == 0) return wrong(".reqConcurrent must be positive");
  if (!std::isfinite(settings.requests_per_second) || settings.requests_per_second < 0) {
    return wrong(".reqPerSec must be a number that is not negative");
  }
  return credentials::check_helper(settings, endpoints_of(addresses));
}

Result<std::string> name_of(const std::string& url) {
  HANSA_TRY(const Address address, Address::parse(url));
  return address.name;
}

}  // namespace hansa::upstream::remote
