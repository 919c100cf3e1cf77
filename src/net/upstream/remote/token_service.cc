#include "net/upstream/remote/token_service.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <ranges>
#include <string_view>
#include <utility>

#include "base/crypto/base64.h"
#include "base/json.h"
#include "net/cloud/exchange.h"
#include "net/http/protocol/text.h"

namespace hansa::upstream::remote {
namespace {

constexpr std::size_t max_token_response_bytes = 256 * KiB;
constexpr std::uint64_t default_token_seconds = 60;  // The specification's lifetime for a token that states none.
constexpr std::uint64_t max_token_seconds = 3600;

Message token_get(const TokenQuery& query) {
  cloud::Query parameters;
  if (!query.challenge.service.empty()) parameters.emplace_back("service", query.challenge.service);
  for (const auto scope : std::views::split(query.challenge.scope, ' ')) {
    if (!scope.empty()) parameters.emplace_back("scope", std::string_view(scope));
  }
  Message message{.url = query.realm, .trusted = query.trusted};
  if (!parameters.empty()) {
    message.url.query += (query.realm.query.empty() ? "?" : "&") + cloud::encode_query(parameters);
  }
  if (!query.login.is_anonymous()) message.headers.emplace_back("Authorization", basic_authorization(query.login));
  return message;
}

Message token_post(const TokenQuery& query) {
  return {.method = "POST",
          .url = query.realm,
          .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
          .body = cloud::encode_query({{"grant_type", "refresh_token"},
                                       {"refresh_token", query.login.password},
                                       {"service", query.challenge.service},
                                       {"scope", query.challenge.scope},
                                       {"client_id", "hansa"}})};
}

io::Task<Result<io::HttpAnswer>> call_realm(const Transport& transport, const TokenQuery& query) {
  if (query.login.username == credentials::identity_token_user) {
    const Message post = token_post(query);
    HANSA_CO_TRY(io::HttpAnswer answer, co_await transport.send(post));
    if (cloud::is_success(answer.status) || io::is_transient_status(answer.status)) co_return answer;
    // Many services lack the POST method, and accept the token as a password instead.
    co_await transport.drain(answer);
  }
  Message message = token_get(query);
  for (int redirects = 0;; ++redirects) {
    HANSA_CO_TRY(io::HttpAnswer answer, co_await transport.send(message));
    const auto location = cloud::redirect_location(answer);
    if (!location || redirects == max_redirects) co_return answer;
    auto next = cloud::resolve_url(message.url, *location);
    if (!next) co_return make_error(ErrorCode::unavailable, "the token service redirected: " + next.error().message);
    if (next->origin != message.url.origin) {
      message.headers.clear();
      message.trusted = false;
    }
    message.url = std::move(*next);
  }
}

}  // namespace

std::string basic_authorization(const credentials::Login& login) {
  return "Basic " + crypto::base64_encode(login.username + ":" + login.password);
}

io::Task<Result<cloud::Expiring<std::string>>> fetch_token(const Transport& transport, const TokenQuery& query,
                                                           io::WallTime now) {
  HANSA_CO_TRY(io::HttpAnswer answer, co_await call_realm(transport, query));
  const std::string service = "the token service " + query.realm.origin + query.realm.path;
  if (!cloud::is_success(answer.status)) {
    co_await transport.drain(answer);  // The body is not quoted, because it may repeat the credentials.
    const bool refused = answer.status == 400 || answer.status == 401 || answer.status == 403;
    co_return make_error(refused ? ErrorCode::unauthenticated : ErrorCode::unavailable,
                         fmt::format("{} answered HTTP {}", service, answer.status));
  }
  const auto body = co_await transport.read(answer, max_token_response_bytes);
  if (!body && body.error().code != ErrorCode::too_large) co_return body.error();
  const Json json = parse_json(body.value_or(""));
  std::string token = json_text(json, "token");
  if (token.empty()) token = json_text(json, "access_token");
  if (token.empty() || !http::is_valid_field("Authorization", token)) {
    co_return make_error(ErrorCode::unavailable, service + " returned no usable token");
  }
  // issued_at is ignored, because it would make the lifetime depend on two clocks.
  const auto seconds = http::parse_decimal(json_text(json, "expires_in")).value_or(default_token_seconds);
  co_return cloud::Expiring<std::string>{std::move(token),
                                         now + std::chrono::seconds(std::min(seconds, max_token_seconds))};
}

}  // namespace hansa::upstream::remote
