#include "extensions/bearer/api/token_endpoint.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <utility>

#include "base/crypto/base64.h"
#include "base/io/byte_source.h"
#include "host/api/api.h"
#include "host/api/spec_error.h"
#include "host/api/token.h"
#include "net/http/protocol/text.h"
#include "net/jose/token.h"

namespace hansa::api {
namespace {

using Step = bearer::ExchangePlan::Step;

io::Task<Result<bearer::ExchangeRequest>> read_exchange_request(Call& call) {
  const http::Request& request = call.request;
  if (call.credentials.several) co_return auth::unauthenticated_error("there is more than one Authorization field");
  bearer::ExchangeRequest out{.authorization = call.credentials.authorization};
  const std::string_view target = request.target;
  HANSA_CO_TRY(out.query, bearer::parse_form(target.substr(std::min(request.path().size() + 1, target.size()))));
  if (request.method != http::Method::post) co_return out;
  HANSA_CO_TRY(const std::string body, co_await io::read_to_end({request.body, [](io::ByteSource*) {}}, small_body));
  const std::string_view type = request.headers.get("Content-Type").value_or("");
  // A body of another type could hide a credential that must not be forwarded.
  if (!body.empty() &&
      !http::same_name(http::trimmed(type.substr(0, type.find(';'))), "application/x-www-form-urlencoded")) {
    co_return make_error(ErrorCode::invalid, Subject::request, "the body must be application/x-www-form-urlencoded");
  }
  HANSA_CO_TRY(out.form, bearer::parse_form(body));
  co_return out;
}

// Asks the chain, so that its limits, its fail delay and its logs apply. A session is neither used nor started.
io::Task<Result<auth::Admission>> log_in_with(const Call& call, std::optional<std::string> authorization) {
  auth::Credentials credentials = call.credentials;
  credentials.authorization = std::move(authorization);
  credentials.cookies.clear();
  credentials.from_ui = false;
  co_return co_await call.services.authenticator.authenticate(credentials);
}

// Without an exchange, returning the token itself keeps its claims available to the conditions of the policy.
io::Task<Result<http::Response>> return_workload_token(const Call& call, std::string token) {
  HANSA_CO_TRY(const auth::Admission caller, co_await log_in_with(call, "Bearer " + token));
  if (caller.login.exchange) {
    HANSA_CO_TRY(const auto issued, co_await call.services.authenticator.issue_token(caller, {}));
    co_return token_response(issued);
  }
  const std::optional<jose::Claims> claims = jose::peek_claims(token);
  if (caller.login.identity.method != auth::Method::workload || !claims || !claims->expires) {
    co_return auth::unauthenticated_error("the token does not identify a workload");
  }
  // Clients take 0 for a missing value, and then assume a minute.
  const auto left = std::chrono::floor<std::chrono::seconds>(*claims->expires - call.services.clock.wall());
  co_return token_response({.token = std::move(token), .expires_in = std::max(left, std::chrono::seconds(1))});
}

io::Task<Result<http::Response>> return_own_token(const Call& call, const bearer::ExchangeRequest& request,
                                                  const bearer::ExchangePlan& plan) {
  std::optional<std::string> authorization;
  if (plan.step == Step::check_password) {
    if (plan.credential.user.contains(':')) co_return auth::unauthenticated_error("the user name contains a colon");
    authorization = "Basic " + crypto::base64_encode(plan.credential.user + ":" + plan.credential.password);
  }
  HANSA_CO_TRY(const auth::Admission caller, co_await log_in_with(call, std::move(authorization)));
  HANSA_CO_TRY(const auto issued,
               co_await call.services.authenticator.issue_token(caller, token_scopes(call, request.values("scope"))));
  co_return token_response(issued);
}

// Passes only the listed fields in both directions, so that neither side sees or sets the other's cookies.
io::Task<Result<http::Response>> forward_to(bearer::UpstreamEndpoint& upstream, const Call& call,
                                            const bearer::ExchangeRequest& request) {
  io::HttpHeaders headers = {{"Accept", "application/json"}, {"X-Forwarded-For", call.credentials.address}};
  if (!call.credentials.user_agent.empty()) headers.emplace_back("User-Agent", call.credentials.user_agent);
  Result<cloud::Response> answer = co_await upstream.forward(request, std::move(headers), call.credentials.client);
  if (!answer && answer.error().code == ErrorCode::cancelled) co_return std::move(answer).error();
  if (!answer) {
    call.services.log.warn("failed to forward a token request", {{"error", answer.error().message}});
    http::Response failure = error_response(
        make_error(ErrorCode::unavailable, Subject::request, "the token server does not answer; try again later"));
    failure.status = 502;
    co_return failure;
  }
  http::Response response;
  response.status = answer->status;
  if (response.status >= 400) {
    response.failure = {.code = response.status >= 500 ? "UNAVAILABLE" : "DENIED",
                        .message = "the token server, to which the request was forwarded, has refused it"};
  }
  // An error page of the upstream must not run in a browser with the origin of the web interface.
  response.headers.add("Content-Type", "application/json");
  response.headers.add("X-Content-Type-Options", "nosniff");
  for (const char* name : {"WWW-Authenticate", "Retry-After", "Location"}) {
    if (const auto value = io::find_header(answer->headers, name)) response.headers.add(name, std::string(*value));
  }
  response.body = std::move(answer->body);
  co_return response;
}

io::Task<Result<bool>> has_own_user(const TokenEndpoint& endpoint, const std::string& name, const std::string& client) {
  if (endpoint.stored_users) {
    HANSA_CO_TRY(const bool stored, co_await endpoint.stored_users->has_user(name, client));
    if (stored) co_return true;
  }
  if (!endpoint.directory) co_return false;
  co_return co_await endpoint.directory->has_entry(name);
}

io::Task<Result<http::Response>> exchange_credentials(const TokenEndpoint& endpoint, Call& call) {
  HANSA_CO_TRY(const bearer::ExchangeRequest request, co_await read_exchange_request(call));
  const bearer::ExchangePlan plan = bearer::plan_exchange(request, endpoint.rules);
  if (plan.step == Step::refuse) co_return auth::unauthenticated_error("the credentials cannot be exchanged");
  if (plan.step == Step::check_workload_token) co_return co_await return_workload_token(call, plan.credential.password);
  if (plan.step != Step::forward) {
    Result<http::Response> own = co_await return_own_token(call, request, plan);
    if (own || own.error().code != ErrorCode::unauthenticated || !plan.forward_if_refused) co_return own;
    // A mistyped password is close to the real one.
    HANSA_CO_TRY(const bool is_ours, co_await has_own_user(endpoint, plan.credential.user, call.credentials.client));
    if (is_ours) co_return own;
  }
  co_return co_await forward_to(*endpoint.upstream, call, request);
}

io::Task<Result<http::Response>> serve_token_endpoint(std::shared_ptr<const TokenEndpoint> endpoint, Call& call) {
  if (endpoint == nullptr) co_return make_error(ErrorCode::not_found, Subject::request, "no such endpoint");
  Result<http::Response> response = co_await exchange_credentials(*endpoint, call);
  if (!response && response.error().code == ErrorCode::unauthenticated) {
    // The usual challenge would send the client back to this endpoint.
    response = error_response(auth::unauthenticated_error("the credentials are missing, wrong or no longer valid"));
    response->headers.add("WWW-Authenticate", "Basic realm=" + auth::quoted(endpoint->realm));
  }
  co_return response;
}

}  // namespace

std::vector<Route> token_endpoint_routes(std::function<std::shared_ptr<const TokenEndpoint>()> current) {
  const RouteHandler handler = [current = std::move(current)](Call& call) {
    return serve_token_endpoint(current(), call);
  };
  std::vector<Route> routes;
  for (const http::Method method : {http::Method::get, http::Method::post}) {
    routes.push_back({.method = method,
                      .pattern = "/zot/auth/token",
                      .need = Need::nothing,
                      .modes = catalog::modes::serving,
                      .caching = Caching::never,
                      .handler = handler});
  }
  return routes;
}

}  // namespace hansa::api
