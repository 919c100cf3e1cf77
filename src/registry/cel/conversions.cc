// Type conversions, and base64 of cel-go's "encoders" extension.
#include <absl/time/time.h>
#include <re2/re2.h>

#include <cmath>
#include <limits>
#include <utility>

#include "base/bytes.h"
#include "base/crypto/base64.h"
#include "registry/cel/function.h"
#include "registry/cel/text.h"

#include "base/strings.h"

namespace hansa::cel {
namespace {

Error not_convertible(const Arguments& a) {
  return failure("the " + std::string(to_string(a[0].kind())) + " is not a valid " + a.call.text);
}

// Formats like Go's %g.
std::string general_real(double number) {
  if (std::isnan(number)) return "NaN";
  if (std::isinf(number)) return number > 0 ? "+Inf" : "-Inf";
  const bool plain = number == 0 || (std::abs(number) >= 1e-4 && std::abs(number) < 1e6);
  return format_real(number, plain ? std::chars_format::fixed : std::chars_format::scientific);
}

template <class Number>
std::optional<Number> parse_signed(std::string_view text) {
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  return strings::parse_number<Number>(text);
}

Result<Value> to_int(const Arguments& a) {
  std::optional<std::int64_t> result;
  switch (a[0].kind()) {
    case Kind::integer: return a[0];
    case Kind::string: result = parse_signed<std::int64_t>(a.text(0)); break;
    case Kind::timestamp: result = a[0].as<Timestamp>().seconds; break;
    case Kind::duration: result = a[0].as<Duration>().nanoseconds; break;
    case Kind::unsigned_integer:
      if (const auto n = a[0].as<std::uint64_t>(); std::in_range<std::int64_t>(n))
        result = static_cast<std::int64_t>(n);
      break;
    case Kind::real:
      if (const auto n = a[0].as<double>(); std::abs(n) < 0x1p63) result = static_cast<std::int64_t>(n);
      break;
    default: break;
  }
  if (!result) return not_convertible(a);
  return Value::integer(*result);
}

Result<Value> to_uint(const Arguments& a) {
  std::optional<std::uint64_t> result;
  switch (a[0].kind()) {
    case Kind::unsigned_integer: return a[0];
    case Kind::string: result = strings::parse_number<std::uint64_t>(a.text(0)); break;
    case Kind::integer:
      if (a.integer(0) >= 0) result = static_cast<std::uint64_t>(a.integer(0));
      break;
    case Kind::real:
      if (const auto n = a[0].as<double>(); n >= 0 && n < 0x1p64) result = static_cast<std::uint64_t>(n);
      break;
    default: break;
  }
  if (!result) return not_convertible(a);
  return Value::unsigned_integer(*result);
}

Result<Value> to_double(const Arguments& a) {
  std::optional<double> result;
  switch (a[0].kind()) {
    case Kind::real: return a[0];
    case Kind::string: result = parse_signed<double>(a.text(0)); break;
    case Kind::integer: result = static_cast<double>(a.integer(0)); break;
    case Kind::unsigned_integer: result = static_cast<double>(a[0].as<std::uint64_t>()); break;
    default: break;
  }
  if (!result) return not_convertible(a);
  return Value::real(*result);
}

Result<Value> to_bool(const Arguments& a) {
  if (a[0].is(Kind::boolean)) return a[0];
  if (!a[0].is(Kind::string)) return not_convertible(a);
  for (const char* word : {"1", "t", "T", "true", "TRUE", "True"}) {
    if (a.text(0) == word) return Value::boolean(true);
  }
  for (const char* word : {"0", "f", "F", "false", "FALSE", "False"}) {
    if (a.text(0) == word) return Value::boolean(false);
  }
  return not_convertible(a);
}

Result<Value> to_string_value(const Arguments& a) {
  HANSA_TRY(std::string text, to_text(a[0]));
  return Value::string(std::move(text));
}

Result<Value> to_bytes(const Arguments& a) {
  if (!a[0].is(Kind::string) && !a[0].is(Kind::bytes)) return not_convertible(a);
  return Value::bytes(a.text(0));
}

Result<Value> to_timestamp(const Arguments& a) {
  if (a[0].is(Kind::timestamp)) return a[0];
  if (a[0].is(Kind::integer)) return checked_timestamp(a.integer(0), 0);
  if (!a[0].is(Kind::string)) return not_convertible(a);
  // Abseil alone also accepts other forms, such as "infinite-future".
  static const re2::RE2 rfc3339(R"(\d{4}-\d\d-\d\dT\d\d:\d\d:[0-5]\d(\.\d+)?(Z|[+-]\d\d:\d\d))");
  absl::Time time;
  if (!re2::RE2::FullMatch(a.text(0), rfc3339) || !absl::ParseTime(absl::RFC3339_full, a.text(0), &time, nullptr)) {
    return failure("the string is not a timestamp such as \"2030-12-31T23:59:59Z\"");
  }
  const timespec parts = absl::ToTimespec(time);
  return checked_timestamp(parts.tv_sec, parts.tv_nsec);
}

Result<Value> to_duration(const Arguments& a) {
  if (a[0].is(Kind::duration)) return a[0];
  if (!a[0].is(Kind::string)) return not_convertible(a);
  std::string text = a.text(0);
  static const re2::RE2 micro("[µμ]s");
  re2::RE2::GlobalReplace(&text, micro, "us");
  absl::Duration duration;
  if (!absl::ParseDuration(text, &duration) ||
      absl::AbsDuration(duration) > absl::Nanoseconds(std::numeric_limits<std::int64_t>::max())) {
    return failure("the string is not a duration such as \"1h30m\"; the largest unit is h");
  }
  return Value::duration({absl::ToInt64Nanoseconds(duration)});
}

Result<Value> decode_base64(const Arguments& a) {
  std::string text = a.text(0);
  if (!text.ends_with('=')) text.append((4 - text.size() % 4) % 4, '=');
  auto bytes = crypto::base64_decode(text);
  if (!bytes) return failure("the string is not base64");
  return Value::bytes(std::move(*bytes));
}

// Converts a constant at once, so that a malformed one is refused when the configuration is loaded.
Result<void> fold_conversion(Node& call) {
  if (call.children[0].op != Op::constant) return {};
  Budget budget;
  const List values{call.children[0].value};
  HANSA_TRY(Value value, call.overloads[0]->run({values, call, budget}));
  call = {.op = Op::constant, .offset = call.offset, .value = std::move(value)};
  return {};
}

constexpr Function conversion_table[] = {
    {"int", "*", to_int, fold_conversion},
    {"uint", "*", to_uint, fold_conversion},
    {"double", "*", to_double, fold_conversion},
    {"bool", "*", to_bool, fold_conversion},
    {"string", "*", to_string_value, fold_conversion},
    {"bytes", "*", to_bytes, fold_conversion},
    {"timestamp", "*", to_timestamp, fold_conversion},
    {"duration", "*", to_duration, fold_conversion},
    {"dyn", "*", [](const Arguments& a) -> Result<Value> { return a[0]; }},
    {"type", "*", [](const Arguments& a) -> Result<Value> { return Value::type(a[0].kind()); }},
    {"base64.encode", "y",
     [](const Arguments& a) -> Result<Value> { return Value::string(crypto::base64_encode(a.text(0))); }},
    {"base64.decode", "s", decode_base64},
};

}  // namespace

std::span<const Function> conversion_functions() {
  return conversion_table;
}

Result<std::string> to_text(const Value& value) {
  switch (value.kind()) {
    case Kind::boolean: return std::string(value.as<bool>() ? "true" : "false");
    case Kind::integer: return std::to_string(value.as<std::int64_t>());
    case Kind::unsigned_integer: return std::to_string(value.as<std::uint64_t>());
    case Kind::real: return general_real(value.as<double>());
    case Kind::string: return value.text();
    case Kind::bytes:
      if (!is_utf8(value.text())) return failure("the bytes are not valid UTF-8");
      return value.text();
    case Kind::timestamp: {
      const auto [seconds, nanoseconds] = value.as<Timestamp>();
      const absl::Time time = absl::FromUnixSeconds(seconds) + absl::Nanoseconds(nanoseconds);
      return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E*SZ", time, absl::UTCTimeZone());
    }
    case Kind::duration: {
      const double seconds = absl::ToDoubleSeconds(absl::Nanoseconds(value.as<Duration>().nanoseconds));
      return format_real(seconds, std::chars_format::fixed) + "s";
    }
    default: return failure("cannot convert " + std::string(to_string(value.kind())) + " to string");
  }
}

}  // namespace hansa::cel
