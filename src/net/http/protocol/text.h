// Small pure functions on the text of HTTP messages.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace hansa::http {

constexpr char lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
}
constexpr bool is_digit(char c) {
  return c >= '0' && c <= '9';
}
// Returns the value of a hexadecimal digit, or -1.
constexpr int hex_value(char c) {
  if (is_digit(c)) return c - '0';
  const char l = lower(c);
  return l >= 'a' && l <= 'f' ? l - 'a' + 10 : -1;
}

// Compares field names or tokens, ignoring ASCII case.
bool same_name(std::string_view a, std::string_view b);

// Returns true if a header field can be written without breaking the framing of the message.
bool is_valid_field(std::string_view name, std::string_view value);

// Removes leading and trailing spaces and tabs.
std::string_view trimmed(std::string_view text);

// Returns the trimmed, non-empty elements of a comma-separated list.
std::vector<std::string_view> split_list(std::string_view list);

// Returns true if `token` is an element of the comma-separated `list`.
bool has_token(std::string_view list, std::string_view token);

// Parses a string of decimal digits. Returns nullopt on any other character or on overflow.
std::optional<std::uint64_t> parse_decimal(std::string_view text);

// Decodes escapes such as "%2f". Fails with ErrorCode::invalid on a malformed escape or "%00".
Result<std::string> percent_decode(std::string_view text);

// Escapes every byte except letters, digits, "-._~" and the characters of `kept`.
std::string percent_encode(std::string_view text, std::string_view kept);

// Splits and then decodes a path, so "/v2/a%2Fb" becomes {"v2", "a/b"}. REQUIRES: `path` begins with '/'.
Result<std::vector<std::string>> split_path(std::string_view path);

// Formats a time as "Tue, 24 Nov 2026 03:25:00 GMT" (RFC 9110, 5.6.7).
std::string http_date(std::int64_t unix_seconds);

// Returns the standard reason phrase of a status, or "Unknown".
std::string_view reason_phrase(int status);

}  // namespace hansa::http
