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
  // io::WallTime covers only the years 1678 to 2262. The replacements are leap years, so that every date stays valid.
  std::string clamped(text);
  const std::string_view year = text.substr(0, 4);
  if (year.size() != 4 || year.find_first_not_of("0123456789") != std::string_view::npos) return std::nullopt;
  if (year < "1970") clamped.replace(0, 4, "1968");
  if (year > "2196") clamped.replace(0, 4, "2196");
  return cloud::parse_rfc3339(clamped).transform(
      [](io::WallTime time) { return std::max<std::int64_t>(unix_ms(time), 1); });
}

}  // namespace hansa::accounts
