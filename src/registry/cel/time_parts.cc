// The parts of timestamps and durations.
#include <absl/time/time.h>
#include <re2/re2.h>

#include "registry/cel/function.h"

namespace hansa::cel {
namespace {

// Abseil reads a zone's file on first use and then keeps it.
Result<absl::TimeZone> time_zone(const std::string& name) {
  static const re2::RE2 offset(R"(([+-]?)([01]?\d|2[0-3]):([0-5]\d))");
  static const re2::RE2 iana_name(R"([A-Z][\w+-]*(/[\w+-]+)*)");  // Abseil would also accept the path of any file.
  std::string sign;
  int hours = 0;
  int minutes = 0;
  if (re2::RE2::FullMatch(name, offset, &sign, &hours, &minutes)) {
    return absl::FixedTimeZone((sign == "-" ? -60 : 60) * (hours * 60 + minutes));
  }
  absl::TimeZone zone;
  if (re2::RE2::FullMatch(name, iana_name) && absl::LoadTimeZone(name, &zone)) return zone;
  return failure(
      "the time zone is unknown; use an offset such as \"+01:00\", or a name such as \"Europe/Berlin\", "
      "which needs the package tzdata");
}

// Loads the zone now, because an evaluation must not wait for a file.
Result<void> prepare_time_zone(Node& call) {
  if (call.children[1].op != Op::constant) return failure("the time zone must be a string literal");
  HANSA_RETURN_IF_ERROR(time_zone(call.children[1].value.text()));
  return {};
}

Result<Value> timestamp_part(const Arguments& a) {
  absl::TimeZone zone = absl::UTCTimeZone();
  if (a.size() == 2) {
    HANSA_TRY(zone, time_zone(a.text(1)));
  }
  const auto time = a[0].as<Timestamp>();
  const absl::CivilSecond civil = absl::ToCivilSecond(absl::FromUnixSeconds(time.seconds), zone);
  const std::string& name = a.call.text;
  if (name == "getFullYear") return Value::integer(civil.year());
  if (name == "getMonth") return Value::integer(civil.month() - 1);
  if (name == "getDate") return Value::integer(civil.day());
  if (name == "getDayOfMonth") return Value::integer(civil.day() - 1);
  if (name == "getDayOfYear") return Value::integer(absl::GetYearDay(civil) - 1);
  // CEL's week starts on Sunday, and Abseil's on Monday.
  if (name == "getDayOfWeek") return Value::integer((static_cast<int>(absl::GetWeekday(civil)) + 1) % 7);
  if (name == "getHours") return Value::integer(civil.hour());
  if (name == "getMinutes") return Value::integer(civil.minute());
  if (name == "getSeconds") return Value::integer(civil.second());
  return Value::integer(time.nanoseconds / 1'000'000);
}

template <std::int64_t milliseconds>
Result<Value> duration_in_units(const Arguments& a) {
  return Value::integer(a[0].as<Duration>().nanoseconds / (milliseconds * 1'000'000));
}

constexpr Function time_table[] = {
    {".getFullYear", "t", timestamp_part},
    {".getFullYear", "ts", timestamp_part, prepare_time_zone},
    {".getMonth", "t", timestamp_part},
    {".getMonth", "ts", timestamp_part, prepare_time_zone},
    {".getDate", "t", timestamp_part},
    {".getDate", "ts", timestamp_part, prepare_time_zone},
    {".getDayOfMonth", "t", timestamp_part},
    {".getDayOfMonth", "ts", timestamp_part, prepare_time_zone},
    {".getDayOfYear", "t", timestamp_part},
    {".getDayOfYear", "ts", timestamp_part, prepare_time_zone},
    {".getDayOfWeek", "t", timestamp_part},
    {".getDayOfWeek", "ts", timestamp_part, prepare_time_zone},
    {".getHours", "t", timestamp_part},
    {".getHours", "ts", timestamp_part, prepare_time_zone},
    {".getHours", "D", duration_in_units<3'600'000>},
    {".getMinutes", "t", timestamp_part},
    {".getMinutes", "ts", timestamp_part, prepare_time_zone},
    {".getMinutes", "D", duration_in_units<60'000>},
    {".getSeconds", "t", timestamp_part},
    {".getSeconds", "ts", timestamp_part, prepare_time_zone},
    {".getSeconds", "D", duration_in_units<1000>},
    {".getMilliseconds", "t", timestamp_part},
    {".getMilliseconds", "ts", timestamp_part, prepare_time_zone},
    {".getMilliseconds", "D", duration_in_units<1>},
};

}  // namespace

std::span<const Function> time_functions() {
  return time_table;
}

}  // namespace hansa::cel
