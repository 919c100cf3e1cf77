#include "registry/cel/text.h"

#include <algorithm>
#include <array>

namespace hansa::cel {
namespace {

bool starts_code_point(char c) {
  return (static_cast<unsigned char>(c) & 0xC0U) != 0x80U;
}

}  // namespace

std::size_t count_code_points(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count_if(text, starts_code_point));
}

std::string_view first_code_points(std::string_view text, std::size_t count) {
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (starts_code_point(text[i]) && count-- == 0) return text.substr(0, i);
  }
  return text;
}

std::string format_real(double number, std::chars_format format, std::optional<int> precision) {
  std::array<char, 512> buffer{};  // A double has at most 309 digits before the point and needs at most 324 after it.
  char* const begin = buffer.data();
  char* const end = begin + buffer.size();
  const auto written =
      precision ? std::to_chars(begin, end, number, format, *precision) : std::to_chars(begin, end, number, format);
  return {begin, written.ptr};
}

}  // namespace hansa::cel
