#include "net/cloud/timestamp.h"

#include <absl/time/time.h>

#include <algorithm>
#include <chrono>

#include "net/http/protocol/text.h"

namespace hansa::cloud {
namespace {

std::string format_utc(const char* format, io::WallTime time) {
  return absl::FormatTime(format, absl::FromUnixNanos(time.time_since_epoch().count()), absl::UTCTimeZone());
}

std::optional<io::WallTime> parse_utc(const char* format, std::string_view text) {
  // WallTime ends in the year 2262, and some services write the year 9999 for "never".
  constexpr std::int64_t latest = 7'000'000'000;
  absl::Time time;
  if (!absl::ParseTime(format, std::string(text), &time, nullptr)) return std::nullopt;
  return io::WallTime(std::chrono::seconds(std::clamp<std::int64_t>(absl::ToUnixSeconds(time), 0, latest)));
}

}  // namespace

std::int64_t unix_seconds(io::WallTime time) {
  return std::chrono::floor<std::chrono::seconds>(time.time_since_epoch()).count();
}

std::string format_basic_time(io::WallTime time) {
  return format_utc("%Y%m%dT%H%M%SZ", time);
}

std::string format_rfc3339(io::WallTime time) {
  return format_utc("%Y-%m-%dT%H:%M:%SZ", time);
}

std::string format_rfc3339_nano(io::WallTime time) {
  return format_utc("%Y-%m-%dT%H:%M:%E*SZ", time);
}

std::string format_http_date(io::WallTime time) {
  return http::http_date(unix_seconds(time));
}

// Abseil also accepts outer white space, years of any length and "infinite-future", which both parsers refuse first.
std::optional<io::WallTime> parse_rfc3339(std::string_view text) {
  if (text.find_first_not_of("0123456789") != 4 || !(text.ends_with('Z') || http::is_digit(text.back())))
    return std::nullopt;
  if (text.contains('\0')) return std::nullopt;  // The library would ignore what follows it.
  return parse_utc("%Y-%m-%dT%H:%M:%E*S%Ez", text);
}

std::optional<io::WallTime> parse_http_date(std::string_view text) {
  return text.ends_with("GMT") ? parse_utc("%a, %d %b %E4Y %H:%M:%S GMT", text) : std::nullopt;
}

}  // namespace hansa::cloud
