// Conversions for the times in account records, which are milliseconds since 1970. 0 means never.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/clock.h"

namespace hansa::accounts {

// Returns RFC 3339 text in whole seconds. For 0 it returns Go's zero time, as zot does.
std::string format_time(std::int64_t ms);
// The reverse of format_time(). Other times before 1970 become 1, and those after 2191 move to that year.
std::optional<std::int64_t> parse_time(std::string_view text);

}  // namespace hansa::accounts
