#include "extensions/accounts/times.h"

#include <algorithm>

#include "net/cloud/timestamp.h"

namespace hansa::accounts {
namespace {

constexpr std::string_view go_zero_time = "0001-01-01T00:00:00Z";

}  // namespace

std::string format_time(std::int64_t ms) {
  return ms == 0 ? std::string(go_zero_time) : cloud::format_rfc3339(io::WallTime(std::chrono::milliseconds(ms)));
}

std::optional<std::int64_t> parse_time(std::string_view text) {
  if (text == go_zero_time) return 0;
  return cloud::parse_rfc3339(text).transform(
      [](io::WallTime time) { return std::max<std::int64_t>(io::unix_ms(time), 1); });
}

}  // namespace hansa::accounts
