// Parses scalar configuration values the way zot, a Go program, does.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/clock.h"

namespace hansa::config {

// Parses a Go duration such as "1h30m", "1.5s" or "-2m". The units are ns, us, µs, ms, s, m and h, and also d for 24
// hours, which the commands print. A bare number means nanoseconds. Returns nullopt if `text` is malformed or out of
// range.
std::optional<io::Duration> parse_duration(std::string_view text);

// Formats a duration like "1h30m", omitting units that are zero.
std::string format_duration(io::Duration duration);

// Parses like Go's strconv.ParseBool: 1, t, true, 0, f or false in lower, upper or title case.
std::optional<bool> parse_bool(std::string_view text);

// Parses an integer with an optional sign. A zero fraction, as in "8080.0", is accepted.
std::optional<std::int64_t> parse_integer(std::string_view text);

// Parses a number of bytes, optionally followed by KiB, MiB, GiB or TiB, or by KB, MB, GB or TB for powers of 1000.
std::optional<std::uint64_t> parse_size(std::string_view text);

// Parses a rate such as "2.5Gbit/s" into bytes per second. The units are kbit/s, Mbit/s, Gbit/s and Tbit/s, and for
// bytes MB/s, GB/s, MiB/s and GiB/s. A number without a unit is refused, because bits and bytes are easily confused.
std::optional<std::uint64_t> parse_rate(std::string_view text);

// Returns the case-insensitive number of insertions, deletions, substitutions and adjacent swaps that turn `a` into
// `b`.
std::size_t edit_distance(std::string_view a, std::string_view b);

}  // namespace hansa::config
