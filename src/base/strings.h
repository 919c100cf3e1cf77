// String functions for std::string_view. They treat only ASCII letters as letters, and they are thread-safe.
//
// Debian 12 builds Abseil with its own absl::string_view, which does not convert from or to the standard one. These
// functions do that conversion once.
#pragma once

#include <charconv>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::strings {

std::string lower(std::string_view text);
std::string upper(std::string_view text);
bool equal_ignoring_case(std::string_view a, std::string_view b);

// Returns the part of `text` that remains without any of `characters` at either end, or only at its end.
std::string_view trim(std::string_view text, std::string_view characters = " \t\r\n");
std::string_view trim_end(std::string_view text, std::string_view characters = " \t\r\n");

// Returns views of all parts of `text`, including empty ones. An empty text has one part.
std::vector<std::string_view> split(std::string_view text, char separator);
std::string join(std::span<const std::string> parts, std::string_view separator);
// Appends `item` to `list`, after `separator` unless `list` is empty.
void append_item(std::string& list, std::string_view separator, std::string_view item);

// Returns `text` with `to` in place of each `from`.
std::string replace_all(std::string_view text, std::string_view from, std::string_view to);

// Parses the whole text with std::from_chars, to which it passes `format`, such as a base. Returns nullopt if the text
// is malformed or out of range. Unlike absl::SimpleAtoi, it refuses white space and '+'.
template <class Number, class... Format>
std::optional<Number> parse_number(std::string_view text, Format... format) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, format...);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace hansa::strings
