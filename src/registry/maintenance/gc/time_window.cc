#include "registry/maintenance/gc/time_window.h"

#include "base/strings.h"

namespace hansa::maintenance {
namespace {

// Parses a whole string of digits whose value is less than `limit`.
std::optional<unsigned> parse_clock_field(std::string_view text, unsigned limit) {
  const auto value = strings::parse_number<unsigned>(text);
  return value && *value < limit ? value : std::nullopt;
}

std::optional<std::chrono::minutes> parse_time_of_day(std::string_view text) {
  text = strings::trim(text, " ");
  const std::size_t colon = text.find(':');
  if (colon > 2 || text.size() != colon + 3) return std::nullopt;
  const auto hour = parse_clock_field(text.substr(0, colon), 24);
  const auto minute = parse_clock_field(text.substr(colon + 1), 60);
  if (!hour || !minute) return std::nullopt;
  return std::chrono::hours(*hour) + std::chrono::minutes(*minute);
}

std::string format_time_of_day(std::chrono::minutes time) {
  const auto two_digits = [](auto number) { return (number < 10 ? "0" : "") + std::to_string(number); };
  return two_digits(time.count() / 60) + ":" + two_digits(time.count() % 60);
}

// Returns how long it takes from one time of day to the next occurrence of another.
io::Duration forward_distance(io::Duration from, io::Duration to) {
  return to >= from ? to - from : to - from + std::chrono::days(1);
}

}  // namespace

std::optional<TimeWindow> parse_time_window(std::string_view text) {
  const std::size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const auto start = parse_time_of_day(text.substr(0, dash));
  const auto end = parse_time_of_day(text.substr(dash + 1));
  if (!start || !end || *start == *end) return std::nullopt;
  return TimeWindow{.start = *start, .end = *end};
}

std::string to_string(const TimeWindow& window) {
  return format_time_of_day(window.start) + "-" + format_time_of_day(window.end);
}

io::Duration time_until_open(const TimeWindow& window, io::WallTime now) {
  const io::Duration time_of_day = now - std::chrono::floor<std::chrono::days>(now);
  const bool open = forward_distance(window.start, time_of_day) < forward_distance(window.start, window.end);
  return open ? io::Duration::zero() : forward_distance(time_of_day, window.start);
}

}  // namespace hansa::maintenance
