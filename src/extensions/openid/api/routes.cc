#include "extensions/openid/api/routes.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/metrics/metrics.h"
#include "extensions/accounts/records.h"
#include "extensions/accounts/sessions.h"
#include "host/api/api.h"
#include "host/api/body.h"
#include "host/api/credentials.h"
#include "host/api/external_url.h"
#include "host/api/spec_error.h"
#include "net/cloud/url.h"
#include "registry/auth/cookie.h"

namespace hansa::api {
namespace {

constexpr std::string_view state_cookie = "statecookie";  // As in zot.

// One request of a login.
struct Attempt {
  const Call& call;
  std::shared_ptr<openid::RelyingParty> party;
  std::string provider;  // Untrusted.
  std::string return_to = {};

  // Returns the provider's key, or an empty string if the client made it up.
  std::string known_provider() const { return party->has_provider(provider) ? provider : ""; }
};

std::string parameter_of(const Call& call, std::string_view name) {
  return std::string(call.request.query.get(name).value_or(""));
}

openid::Callback callback_of(const Call& call) {
  // Credentials::cookies is empty here, because the provider's site has caused the request.
  const std::string cookies = all_cookies(call.request);
  openid::Callback callback{.provider = call.parameter,
                            .cookie = std::string(auth::find_cookie(cookies, state_cookie).value_or("")),
                            .state = parameter_of(call, "state"),
                            .grant = {.code = parameter_of(call, "code")}};
  callback.client = call.credentials.client;
  if (call.request.query.has("iss")) callback.grant.issuer = parameter_of(call, "iss");
  if (call.request.query.has("error")) {
    callback.error = parameter_of(call, "error") + ' ' + parameter_of(call, "error_description");
    std::ranges::replace(callback.error, '+', ' ');
  }
  return callback;
}

// The next page must not learn the code in this request's URL.
http::Response login_response(int status, const std::string& location = {}) {
  http::Response response;
  response.status = status;
  if (!location.empty()) response.headers.add("Location", location);
  response.headers.add("Referrer-Policy", "no-referrer");
  return response;
}

ErrorCode error_code_of(openid::Failure failure) {
  if (failure == openid::Failure::unknown_provider) return ErrorCode::invalid;
  const bool temporary = failure == openid::Failure::provider_unavailable || failure == openid::Failure::unavailable;
  return temporary ? ErrorCode::unavailable : ErrorCode::unauthenticated;
}

openid::Failure failure_of_session(ErrorCode code) {
  if (code == ErrorCode::unauthenticated) return openid::Failure::name_taken;
  const bool lasting = code == ErrorCode::too_large || code == ErrorCode::invalid;
  return lasting ? openid::Failure::rejected : openid::Failure::unavailable;
}

http::Response to_login_page(const Attempt& attempt, openid::Failure failure) {
  cloud::Query query = {{"error", std::string(to_string(failure))}};
  if (!attempt.known_provider().empty()) query.emplace_back("provider", attempt.provider);
  if (!attempt.return_to.empty()) query.emplace_back("callback_ui", attempt.return_to);
  return login_response(303, openid::with_query(openid::login_page_path, query));
}

// A 401 needs a challenge, which would open the browser's password dialog.
http::Response as_plain_text(const Error& error) {
  http::Response response =
      login_response(error.code == ErrorCode::unauthenticated ? 403 : spec_error_of(error).status);
  response.headers.add("Content-Type", "text/plain; charset=utf-8");
  response.body = "Login failed: " + error.message + ".\n";
  return response;
}

void count_login(const Attempt& attempt, std::string_view outcome) {
  const metrics::Labels labels = {{"provider", attempt.known_provider()}, {"outcome", std::string(outcome)}};
  metrics::Registry& registry = attempt.call.services.metrics.registry();
  registry.counter("hansa_openid_logins_total", "Browser logins at identity providers", labels).add();
}

class LoginHandlers {
 public:
  explicit LoginHandlers(OpenidServices services) : services_(std::move(services)) {}

  io::Task<Result<http::Response>> begin(Call& call) const {
    Attempt attempt{.call = call, .party = services_.party(), .provider = parameter_of(call, "provider")};
    attempt.return_to = attempt.party->return_url(parameter_of(call, "callback_ui"));
    auto departure = co_await attempt.party->begin(attempt.provider, attempt.return_to, call.credentials.external_url);
    if (!departure) co_return fail(attempt, departure.error());
    if (const auto refusal = co_await check_store()) co_return fail(attempt, *refusal);
    http::Response response = login_response(302, departure->url);
    set_state_cookie(attempt, std::move(departure->cookie), openid::login_lifetime, response);
    co_return response;
  }

  io::Task<Result<http::Response>> finish(Call& call) const {
    const openid::Callback callback = callback_of(call);
    Attempt attempt{.call = call, .party = services_.party(), .provider = callback.provider};
    const auto login = co_await attempt.party->resume(callback);
    if (!login) co_return fail(attempt, login.error());
    attempt.return_to = login->return_to;
    if (const auto refusal = co_await check_store()) co_return fail(attempt, *refusal);
    const auto user = co_await attempt.party->finish(*login, callback);
    if (!user) co_return fail(attempt, user.error());
    const auto cookies = co_await start_session(call, *user, accounts::openid_origin(attempt.provider));
    if (!cookies)
      co_return fail(attempt, {failure_of_session(cookies.error().code), cookies.error().message, user->name});
    count_login(attempt, "success");
    http::Response response = login_response(attempt.return_to.empty() ? 201 : 302, attempt.return_to);
    for (const std::string& cookie : *cookies) response.headers.add("Set-Cookie", cookie);
    set_state_cookie(attempt, "", std::chrono::seconds::zero(), response);
    co_return response;
  }

  // OpenID Connect Back-Channel Logout 1.0, sections 2.5 to 2.8. The signed token is the only credential.
  io::Task<Result<http::Response>> log_out(Call& call) const {
    BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
    HANSA_CO_TRY(const std::string form, co_await read_body(call.request, small_body, Subject::request, memory));
    const std::string token(http::Query::parse(form).get("logout_token").value_or(""));
    const auto party = services_.party();
    const auto logout = co_await party->read_logout(call.parameter, token);
    if (!logout) {
      call.services.log.info("refused a logout token",
                             {{"client", call.credentials.address}, {"reason", logout.error().message}});
      const bool is_wrong = logout.error().code == ErrorCode::unauthenticated;
      co_return make_error(is_wrong ? ErrorCode::invalid : ErrorCode::unavailable, Subject::request,
                           is_wrong ? "the logout token is not valid" : "the logout token cannot be checked now");
    }
    HANSA_CO_RETURN_IF_ERROR(co_await services_.sessions.end_for_provider(accounts::openid_origin(call.parameter),
                                                                          logout->subject, logout->session));
    co_return login_response(200);
  }

 private:
  io::Task<Result<std::vector<std::string>>> start_session(const Call& call, const openid::User& user,
                                                           std::string origin) const {
    const auto names = services_.names();
    NameClaim claim{.user = user.name,
                    .origin = origin,
                    .subject = user.subject,
                    .has_verified_address = user.has_verified_address,
                    .refresh = user.refresh};
    HANSA_CO_RETURN_IF_ERROR(co_await names->claim_for_provider(std::move(claim)));
    accounts::Login proven{.user = user.name,
                           .groups = user.groups,
                           .origin = std::move(origin),
                           .subject = user.subject,
                           .provider_session = user.session};
    co_return co_await services_.sessions.start(call.credentials, std::move(proven));
  }

  // While no session can be stored, the person is not sent to the provider in vain. Nor is the code spent, so that the
  // browser or a load balancer can repeat the callback on another node.
  io::Task<std::optional<openid::Refusal>> check_store() const {
    const auto passed = co_await services_.catalog.barrier();
    if (passed) co_return std::nullopt;
    co_return openid::Refusal{openid::Failure::unavailable, passed.error().message};
  }

  void set_state_cookie(const Attempt& attempt, std::string value, std::chrono::seconds lifetime,
                        http::Response& response) const {
    const auth::Cookie cookie{
        .name = std::string(state_cookie),
        .value = std::move(value),
        .path = std::string(prefix_of(attempt.call.credentials.external_url)).append(openid::callback_path),
        .max_age = lifetime,
        .secure = services_.sessions.secure(attempt.call.credentials)};
    response.headers.add("Set-Cookie", auth::format_set_cookie(cookie));
  }

  // Leaves the state cookie alone, so that a forged callback cannot end a login that is in progress.
  Result<http::Response> fail(const Attempt& attempt, const openid::Refusal& refusal) const {
    const Call& call = attempt.call;
    const std::string_view reason = to_string(refusal.failure);
    count_login(attempt, reason);
    call.services.log.warn("failed to log in at identity provider", {{"request_id", call.request.trace.id()},
                                                                     {"provider", attempt.known_provider()},
                                                                     {"reason", reason},
                                                                     {"username", refusal.user},
                                                                     {"error", refusal.detail}});
    services_.audit.record({.action = "login_failed",
                            .user = refusal.user,
                            .method = auth::Method::session,
                            .client = call.credentials.address,
                            .detail = accounts::openid_origin(attempt.known_provider()) + ' ' + std::string(reason)});
    Error error = make_error(error_code_of(refusal.failure), Subject::request, std::string(explain(refusal.failure)));
    if (!call.request.headers.get("Accept").value_or("").contains("text/html")) return error;
    http::Response page = services_.has_login_page ? to_login_page(attempt, refusal.failure) : as_plain_text(error);
    page.failure = {.code = spec_error_of(error).code, .message = error.message};
    return page;
  }

  const OpenidServices services_;
};

}  // namespace

std::vector<Route> openid_routes(OpenidServices services) {
  const auto handlers = std::make_shared<const LoginHandlers>(std::move(services));
  return {{.pattern = "/zot/auth/login",
           .need = Need::nothing,
           .modes = catalog::modes::serving,
           .caching = Caching::never,
           .handler = [handlers](Call& call) { return handlers->begin(call); }},
          {.pattern = std::string(openid::callback_path) + "/{provider}",
           .need = Need::nothing,
           .modes = catalog::modes::serving,
           .caching = Caching::never,
           .handler = [handlers](Call& call) { return handlers->finish(call); }},
          {.method = http::Method::post,
           .pattern = std::string(openid::logout_path) + "/{provider}",
           .need = Need::nothing,
           .modes = catalog::modes::all,
           .caching = Caching::never,
           .handler = [handlers](Call& call) { return handlers->log_out(call); }}};
}

}  // namespace hansa::api
