#include "net/cloud/oauth.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/json.h"
#include "net/cloud/exchange.h"
#include "net/cloud/timestamp.h"
#include "net/http/protocol/text.h"

#include "base/strings.h"

namespace hansa::cloud {
namespace {

constexpr io::Duration local_connect_timeout = std::chrono::seconds(2);
constexpr io::Duration token_idle_timeout = std::chrono::seconds(10);
constexpr std::uint64_t max_token_lifetime_seconds = 24 * 3600;

// Quotes only the fields that describe an error. Any other body could repeat the request, which contains a secret.
std::string describe_refusal(const std::string& body) {
  const Json json = parse_json(body);
  std::string text;
  for (const std::string& part : {json_text(json, "error"), json_text(json, "error_description"),
                                  json_text(json_member(json, "error"), "message"), json_text(json, "message")}) {
    if (!part.empty()) text += ": " + quote_provider(part);
  }
  return text;
}

io::Task<Result<std::string>> call_once(io::HttpClient& http, const TokenRequest& token_request) {
  io::HttpExchange request;
  request.url = token_request.url;
  request.headers = token_request.headers;
  request.idle_timeout = token_idle_timeout;
  if (!token_request.body.empty()) {
    request.method = "POST";
    set_body(request, io::share_bytes(token_request.body));
  }
  if (token_request.local) {
    request.use_proxy = false;
    request.connect_timeout = local_connect_timeout;
  }
  HANSA_CO_TRY(Response response, co_await fetch(http, std::move(request), max_credential_file_bytes));
  if (is_success(response.status)) co_return std::move(response.body);
  const bool transient = error_code_of(response.status) == ErrorCode::unavailable;
  co_return make_error(transient ? ErrorCode::unavailable : ErrorCode::unauthenticated,
                       fmt::format("{} answered HTTP {}{}", token_request.url.substr(0, token_request.url.find('?')),
                                   response.status, describe_refusal(response.body)));
}

// Azure's metadata service returns a cached token with its original expires_in, so the shortest statement counts.
std::chrono::seconds token_lifetime(const Json& json, io::WallTime now, std::chrono::seconds assumed) {
  std::optional<std::uint64_t> seconds = http::parse_decimal(json_text(json, "expires_in"));
  std::optional<std::uint64_t> end = http::parse_decimal(json_text(json, "expires_on"));
  if (const auto time = parse_rfc3339(json_text(json, "expireTime"))) end = unix_seconds(*time);
  if (end) {
    const std::uint64_t remaining = *end - std::min(*end, static_cast<std::uint64_t>(unix_seconds(now)));
    seconds = std::min(seconds.value_or(remaining), remaining);
  }
  return seconds ? std::chrono::seconds(std::min(*seconds, max_token_lifetime_seconds)) : assumed;
}

}  // namespace

TokenRequest form_request(std::string url, const Query& form) {
  return {std::move(url), {{"Content-Type", "application/x-www-form-urlencoded"}}, encode_query(form)};
}

TokenRequest json_request(std::string url, const std::string& access_token, std::string json) {
  return {std::move(url),
          {{"Content-Type", "application/json"}, {"Authorization", "Bearer " + access_token}},
          std::move(json)};
}

io::Task<Result<std::string>> call_token_service(const DriverPorts& ports, TokenRequest request) {
  co_return co_await io::with_retries(request.retries, ports.random, [&] { return call_once(ports.http, request); });
}

io::Task<Result<AccessToken>> request_token(const DriverPorts& ports, TokenRequest request) {
  const io::WallTime now = ports.clock.wall();
  const std::chrono::seconds assumed = request.assumed_lifetime;
  HANSA_CO_TRY(const std::string body, co_await call_token_service(ports, std::move(request)));
  const Json json = parse_json(body);
  std::string token = json_text(json, "access_token");
  if (token.empty()) token = json_text(json, "accessToken");  // The form of Google's IAM service.
  if (token.empty()) co_return make_error(ErrorCode::unauthenticated, "the token service returned no access token");
  co_return AccessToken{std::move(token), now + token_lifetime(json, now, assumed)};
}

io::Task<Result<std::string>> read_token_file(io::Disk& disk, std::string path) {
  const auto text = co_await read_credential_file(disk, path);
  if (!text) co_return make_error(ErrorCode::unauthenticated, "failed to read a token: " + text.error().message);
  const std::string_view token = strings::trim(*text);
  if (token.empty()) co_return make_error(ErrorCode::unauthenticated, "the file " + path + " is empty");
  co_return std::string(token);
}

}  // namespace hansa::cloud
