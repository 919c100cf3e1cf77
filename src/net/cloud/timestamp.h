// The time formats of cloud services, in UTC.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/clock.h"

namespace hansa::cloud {

std::int64_t unix_seconds(io::WallTime time);
// Returns "20261124T032500Z".
std::string format_basic_time(io::WallTime time);
// Returns "2026-11-24T03:25:00Z".
std::string format_rfc3339(io::WallTime time);
// Returns "2026-11-24T03:25:00.25Z". Like Go's RFC3339Nano, it omits the trailing zeros of the fraction.
std::string format_rfc3339_nano(io::WallTime time);
// Returns "Tue, 24 Nov 2026 03:25:00 GMT".
std::string format_http_date(io::WallTime time);

// Accepts an offset from UTC, and ignores fractions of a second. Both parsers move a time before 1970 or after
// 2191 to the nearer of those years.
std::optional<io::WallTime> parse_rfc3339(std::string_view text);
std::optional<io::WallTime> parse_http_date(std::string_view text);

}  // namespace hansa::cloud
