#include "net/http/curl/message_rules.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "net/http/protocol/text.h"

#include "base/strings.h"

namespace hansa::http::curl {
namespace {

// RFC 9110, section 5.6.2.
bool is_token(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return is_digit(c) || (lower(c) >= 'a' && lower(c) <= 'z') || std::string_view("!#$%&'*+-.^_`|~").contains(c);
  });
}

std::optional<std::string> url_part(CURLU* url, CURLUPart part) {
  char* text = nullptr;
  if (curl_url_get(url, part, &text, CURLU_DEFAULT_PORT) != CURLUE_OK) return std::nullopt;
  std::string copy = text;
  curl_free(text);
  return copy;
}

}  // namespace

Result<Origin> parse_origin(const std::string& url) {
  // The messages do not quote the URL, because its query may contain a signature.
  if (!std::ranges::all_of(url, [](char c) { return c > ' ' && c <= '~' && c != '#'; })) {
    return make_error(ErrorCode::invalid, "the URL contains a space, a '#' or another character that must be escaped");
  }
  Origin origin;
  origin.tls = same_name(std::string_view(url).substr(0, 8), "https://");
  if (!origin.tls && !same_name(std::string_view(url).substr(0, 7), "http://")) {
    return make_error(ErrorCode::invalid, "the URL must begin with http:// or https://");
  }
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
  if (const CURLUcode code = curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0); code != CURLUE_OK) {
    return make_error(ErrorCode::invalid, std::string("the URL is malformed: ") + curl_url_strerror(code));
  }
  if (url_part(parsed.get(), CURLUPART_USER)) {
    return make_error(ErrorCode::invalid, "the URL must not contain a user name or a password");
  }
  origin.host = url_part(parsed.get(), CURLUPART_HOST).value_or("");
  if (origin.host.starts_with('[')) origin.host = origin.host.substr(1, origin.host.size() - 2);
  origin.host = strings::lower(origin.host);
  const auto port = parse_decimal(url_part(parsed.get(), CURLUPART_PORT).value_or(""));
  origin.port = static_cast<std::uint16_t>(port.value_or(0));
  return origin;
}

std::string to_string(const Origin& origin) {
  const std::string host = origin.host.contains(':') ? "[" + origin.host + "]" : origin.host;
  return fmt::format("{}{}:{}", origin.tls ? "https://" : "http://", host, origin.port);
}

Result<std::vector<std::string>> header_lines(const io::HttpExchange& request) {
  if (!is_token(request.method)) return make_error(ErrorCode::invalid, "the request method is malformed");
  if (request.body_size > 0 && (!request.body || request.method == "HEAD")) {
    return make_error(ErrorCode::invalid, "the request has a body size, but can have no body");
  }
  // "Name:" removes a default header, and "Name;" sends an empty value.
  std::vector<std::string> lines = {"Expect:"};
  if (!io::find_header(request.headers, "Accept")) lines.emplace_back("Accept:");
  for (const auto& [name, value] : request.headers) {
    if (!is_token(name)) return make_error(ErrorCode::invalid, "the name of a request header is malformed");
    if (!is_valid_field(name, value)) {
      return make_error(ErrorCode::invalid, "the request header " + name + " contains a line break or a null byte");
    }
    const bool is_length = same_name(name, "Content-Length");
    if (is_length && parse_decimal(value) == request.body_size) continue;
    if (is_length || same_name(name, "Transfer-Encoding") || same_name(name, "Expect")) {
      return make_error(ErrorCode::invalid, "the request header " + name + " conflicts with the framing of the body");
    }
    lines.push_back(trimmed(value).empty() ? name + ";" : name + ": " + value);
  }
  return lines;
}

bool HeadCollector::add(std::string_view line) {
  bytes += line.size();
  if (bytes > max_bytes) return false;
  if (complete) return true;
  while (line.ends_with('\n') || line.ends_with('\r')) line.remove_suffix(1);
  if (status == 0) {
    // libcurl has checked the syntax of the status line.
    const std::string_view rest = trimmed(line.substr(std::min(line.find(' '), line.size())));
    status = static_cast<int>(parse_decimal(rest.substr(0, 3)).value_or(0));
  } else if (line.empty()) {
    complete = status >= 200;
    if (!complete) {
      status = 0;
      headers.clear();
    }
  } else if (line.front() == ' ' || line.front() == '\t') {  // Obsolete line folding (RFC 9112, section 5.2).
    if (!headers.empty()) headers.back().second.append(" ").append(trimmed(line));
  } else if (const std::size_t colon = line.find(':'); colon != std::string_view::npos) {
    headers.emplace_back(trimmed(line.substr(0, colon)), trimmed(line.substr(colon + 1)));
  }
  return true;
}

ErrorCode classify_failure(CURLcode code, std::string_view detail, bool sent) {
  // In TLS 1.3 the server rejects a client certificate after the client has finished its handshake. libcurl reports
  // that as an ordinary receive error, and only OpenSSL's text identifies the alert.
  if (detail.contains(" alert ") && (detail.contains("certificate") || detail.contains("unknown ca"))) {
    return ErrorCode::denied;
  }
  if (sent) return ErrorCode::disconnected;
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION: return ErrorCode::denied;
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_URL_MALFORMAT:
    case CURLE_BAD_FUNCTION_ARGUMENT:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CACERT_BADFILE: return ErrorCode::invalid;
    default: return ErrorCode::unavailable;
  }
}

}  // namespace hansa::http::curl
