#include "host/api/admin/route.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/io/wait.h"
#include "host/api/admin/first_loop.h"
#include "host/api/api.h"
#include "host/api/caller.h"
#include "registry/auth/audited_change.h"

namespace hansa::api {
namespace {

using AdminResponse = io::Task<Result<http::Response>>;

Result<Json> parse_admin_query(const http::Query& query, bool omit_empty) {
  Json object = Json::object();
  for (const auto& [name, value] : query.fields()) {
    if (value.empty() && (omit_empty || name.empty())) continue;
    if (object.contains(name)) return field_error(ErrorCode::invalid, name, "must have only one value");
    object[name] = value;
  }
  return object;
}

Result<Json> parse_admin_body(std::string_view text) {
  Json object = text.empty() ? Json::object() : parse_json(text, {.depth = max_admin_body_depth});
  if (object.is_object()) return object;
  return field_error(ErrorCode::invalid, "body",
                     fmt::format("must be a JSON object with at most {} levels", max_admin_body_depth));
}

io::Task<void> complete_with_response(const AdminHandler& handler, AdminCall& call,
                                      io::Completion<Result<http::Response>> done) {
  std::optional<io::Traced> traced(std::in_place, co_await io::current_context(), &call.request.trace);
  Result<http::Response> response = co_await call_guarded(handler, call);
  traced.reset();
  done.complete(std::move(response));
}

AdminResponse on_first_loop(const AdminHandler& handler, AdminCall& call) {
  auto response = io::wait_for<Result<http::Response>>([&](io::Completion<Result<http::Response>> done) {
    return launch(call.services.first_loop->handlers, complete_with_response(handler, call, std::move(done)));
  });
  co_return co_await response;
}

AdminLimits::Rank rank_of_caller(const Call& call) {
  if (call.caller.privileges.admin) return AdminLimits::Rank::admin;
  return call.access.identity().anonymous() ? AdminLimits::Rank::anonymous : AdminLimits::Rank::user;
}

// Counts from the end, because {name} matches any number of segments.
Json path_parameters(std::string_view pattern, const Call& call) {
  Json values = Json::object();
  for (const std::string& name : parameters_of(pattern)) {
    const auto from_end = std::ranges::count(pattern.substr(pattern.find("{" + name + "}")), '/');
    values[name] = name == "name" ? std::string(call.repository.text()) : call.request.segments.rbegin()[from_end];
  }
  return values;
}

// The arguments before `call` live in the route table.
AdminResponse serve_admin_route(const OperationInfo& options, const Route& route, const Guard& guard,
                                const AdminHandler& handler, Call& call) {
  const bool has_body = options.method != http::Method::get;
  const bool is_change = route.audited;
  // The body comes before the turn, so that a slow sender occupies none.
  BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
  std::string text;
  if (has_body) {
    HANSA_CO_TRY(text, co_await read_body(call.request, options.body_limit, Subject::request, memory));
  }
  std::optional<AdminLimits::Turn> turn;
  if (options.takes_turn && !call.caller.privileges.local) {
    const std::string caller = call.credentials.client + " " + call.access.identity().user;
    HANSA_CO_TRY(auto taken, co_await call.services.admin_limits->take_turn(caller, rank_of_caller(call), is_change));
    turn.emplace(std::move(taken));
  }
  if (has_body && route.need != Need::nothing) {
    HANSA_CO_RETURN_IF_ERROR(co_await renew_caller(call));
    HANSA_CO_RETURN_IF_ERROR(check_need(call, route));
  }
  HANSA_CO_TRY(const Json query, parse_admin_query(call.request.query, !has_body));
  HANSA_CO_TRY(const Json body, parse_admin_body(options.input == Input::raw_body ? std::string_view() : text));
  const Json from_url = path_parameters(options.path, call);
  const bool in_body = options.has_json_body();
  const Decoding decoding{.is_query = !in_body, .ignores_unknown = options.ignores_unknown, .from_url = &from_url};
  AdminCall admin{call, text, in_body ? body : query, decoding, options.status};
  if (guard) HANSA_CO_RETURN_IF_ERROR(guard(admin));
  Nothing elsewhere;
  HANSA_CO_RETURN_IF_ERROR(decode_request(in_body ? query : body, elsewhere, decoding));
  AdminResponse answer = options.first_loop ? on_first_loop(handler, admin) : handler(admin);
  if (is_change) answer = auth::audited_change(std::move(answer));
  Result<http::Response> response = co_await std::move(answer);
  call.caller.set_cookies = std::move(admin.caller.set_cookies);
  co_return response;
}

}  // namespace

void AdminCall::audit(std::string_view action, std::string object, std::string detail) const {
  const auth::Identity& identity = caller.login.identity;
  auth::Audit(services.audit)
      .record({.action = action,
               .user = identity.user,
               .method = identity.method,
               .client = credentials.address,
               .object = std::move(object),
               .detail = std::move(detail)});
}

http::Response AdminCall::response_with(const Json& answer) const {
  http::Response response = json_response(format_json(answer));
  response.status = status;
  return response;
}

Route admin_route(const OperationInfo& operation, Guard guard, AdminHandler handler) {
  Route served{.method = operation.method,
               .pattern = operation.path,
               .need = operation.need,
               .modes = operation.modes,
               .caching = Caching::never,
               .body_limit = operation.body_limit,
               .logged = operation.logged,
               .implies_existence = false,
               .audited = operation.method != http::Method::get && !operation.read_only,
               .own_account = operation.own_account};
  served.handler = std::bind_front(serve_admin_route, operation, served, std::move(guard), std::move(handler));
  return served;
}

}  // namespace hansa::api
