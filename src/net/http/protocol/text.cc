#include "net/http/protocol/text.h"

#include "base/assert.h"

#include <absl/time/time.h>

#include <algorithm>

#include <boost/url/encode.hpp>

#include <boost/url/pct_string_view.hpp>

#include <boost/url/rfc/unreserved_chars.hpp>

#include "base/strings.h"

namespace hansa::http {

bool same_name(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  for (std::size_t i = 0; i < a.size(); ++i) {
    if (lower(a[i]) != lower(b[i])) return false;
  }
  return true;
}

bool is_valid_field(std::string_view name, std::string_view value) {
  constexpr std::string_view line_breaks("\r\n\0", 3);
  return !name.empty() && name.find_first_of(": \t") == std::string_view::npos &&
         name.find_first_of(line_breaks) == std::string_view::npos &&
         value.find_first_of(line_breaks) == std::string_view::npos;
}

std::string_view trimmed(std::string_view text) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
  return text;
}

std::vector<std::string_view> split_list(std::string_view list) {
  std::vector<std::string_view> elements;
  while (!list.empty()) {
    const std::string_view element = list.substr(0, list.find(','));
    list.remove_prefix(std::min(list.size(), element.size() + 1));
    if (!trimmed(element).empty()) elements.push_back(trimmed(element));
  }
  return elements;
}

bool has_token(std::string_view list, std::string_view token) {
  while (!list.empty()) {
    const std::string_view element = list.substr(0, list.find(','));
    if (same_name(trimmed(element), token)) return true;
    list.remove_prefix(std::min(list.size(), element.size() + 1));
  }
  return false;
}

std::optional<std::uint64_t> parse_decimal(std::string_view text) {
  constexpr std::uint64_t largest = UINT64_MAX;
  if (text.empty()) return std::nullopt;
  std::uint64_t value = 0;
  for (const char c : text) {
    if (!is_digit(c)) return std::nullopt;
    const auto digit = static_cast<std::uint64_t>(c - '0');
    if (value > (largest - digit) / 10) return std::nullopt;
    value = value * 10 + digit;
  }
  return value;
}

Result<std::string> percent_decode(std::string_view text) {
  if (!text.contains('%')) return std::string(text);
  const auto escaped = boost::urls::make_pct_string_view(text);
  if (!escaped)
    return make_error(ErrorCode::invalid, Subject::request, "the URL has a '%' without two hexadecimal digits");
  if (text.contains("%00"))
    return make_error(ErrorCode::invalid, Subject::request, "the URL contains an encoded zero byte (%00)");
  return escaped->decode(boost::urls::encoding_opts(/*space_as_plus_=*/false));
}

std::string percent_encode(std::string_view text, std::string_view kept) {
  // Boost.URL requires that '%' is escaped.
  const auto is_kept = [kept](char c) {
    return boost::urls::unreserved_chars(static_cast<unsigned char>(c)) || (c != '%' && kept.contains(c));
  };
  std::string encoded = boost::urls::encode(text, is_kept);
  if (kept.contains('%') && text.contains('%')) return strings::replace_all(encoded, "%25", "%");
  return encoded;
}

Result<std::vector<std::string>> split_path(std::string_view path) {
  HANSA_ASSERT(path.starts_with('/'), "a path begins with a slash");
  std::vector<std::string> segments;
  for (;;) {
    path.remove_prefix(1);
    const std::string_view segment = path.substr(0, path.find('/'));
    HANSA_TRY(auto decoded, percent_decode(segment));
    segments.push_back(std::move(decoded));
    path.remove_prefix(segment.size());
    if (path.empty()) return segments;
  }
}

std::string http_date(std::int64_t unix_seconds) {
  return absl::FormatTime("%a, %d %b %E4Y %H:%M:%S GMT", absl::FromUnixSeconds(unix_seconds), absl::UTCTimeZone());
}

std::string_view reason_phrase(int status) {
  switch (status) {
    case 100: return "Continue";
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 204: return "No Content";
    case 206: return "Partial Content";
    case 301: return "Moved Permanently";
    case 302: return "Found";
    case 303: return "See Other";
    case 304: return "Not Modified";
    case 307: return "Temporary Redirect";
    case 308: return "Permanent Redirect";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 406: return "Not Acceptable";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 411: return "Length Required";
    case 412: return "Precondition Failed";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 415: return "Unsupported Media Type";
    case 416: return "Range Not Satisfiable";
    case 417: return "Expectation Failed";
    case 422: return "Unprocessable Content";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 499: return "Client Closed Request";
    case 500: return "Internal Server Error";
    case 501: return "Not Implemented";
    case 502: return "Bad Gateway";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    case 505: return "HTTP Version Not Supported";
    case 507: return "Insufficient Storage";
    default: return "Unknown";
  }
}

}  // namespace hansa::http
