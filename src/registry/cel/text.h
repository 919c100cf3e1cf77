// Text helpers of the module. CEL counts the code points of a string, not its bytes.
#pragma once

#include <charconv>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace hansa::cel {

// These require valid UTF-8.
std::size_t count_code_points(std::string_view text);
std::string_view first_code_points(std::string_view text, std::size_t count);  // Returns all if there are fewer.

// Formats a finite number with the fewest digits that identify it, or with `precision` digits after the point.
std::string format_real(double number, std::chars_format format, std::optional<int> precision = std::nullopt);
constexpr int max_precision = 100;

}  // namespace hansa::cel
