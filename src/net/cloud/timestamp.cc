#include "net/cloud/timestamp.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>

#include "net/http/protocol/text.h"

namespace hansa::cloud {
namespace {

std::string format_utc(io::WallTime time, bool with_separators) {
  const std::time_t seconds = unix_seconds(time);
  std::tm fields{};
  ::gmtime_r(&seconds, &fields);
  std::array<char, 32> text{};
  const char* format = with_separators ? "%Y-%m-%dT%H:%M:%SZ" : "%Y%m%dT%H%M%SZ";
  return {text.data(), std::strftime(text.data(), text.size(), format, &fields)};
}

// WallTime ends in the year 2262, and some services write the year 9999 for "never".
io::WallTime to_wall_time(std::tm fields) {
  constexpr std::time_t latest = 7'000'000'000;
  return io::WallTime(std::chrono::seconds(std::clamp<std::time_t>(::timegm(&fields), 0, latest)));
}

}  // namespace

std::int64_t unix_seconds(io::WallTime time) {
  return std::chrono::floor<std::chrono::seconds>(time.time_since_epoch()).count();
}

std::string format_basic_time(io::WallTime time) {
  return format_utc(time, false);
}

std::string format_rfc3339(io::WallTime time) {
  return format_utc(time, true);
}

std::string format_http_date(io::WallTime time) {
  return http::http_date(unix_seconds(time));
}

std::optional<io::WallTime> parse_rfc3339(std::string_view text) {
  const std::string terminated(text);
  std::tm fields{};
  const char* rest = ::strptime(terminated.c_str(), "%Y-%m-%dT%H:%M:%S", &fields);
  if (rest == nullptr) return std::nullopt;
  if (*rest == '.') {
    ++rest;
    while (http::is_digit(*rest)) ++rest;
  }
  std::tm zone{};
  rest = ::strptime(rest, "%z", &zone);
  if (rest == nullptr || *rest != '\0') return std::nullopt;
  return to_wall_time(fields) - std::chrono::seconds(zone.tm_gmtoff);
}

std::optional<io::WallTime> parse_http_date(std::string_view text) {
  const std::string terminated(text);
  std::tm fields{};
  const char* rest = ::strptime(terminated.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &fields);
  if (rest == nullptr || *rest != '\0') return std::nullopt;
  return to_wall_time(fields);
}

}  // namespace hansa::cloud
