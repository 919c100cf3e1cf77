#include "extensions/search/api/endpoint.h"

#include <algorithm>
#include <chrono>
#include <expected>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/strings.h"
#include "extensions/search/api/queries.h"
#include "extensions/search/api/schema_text.h"
#include "extensions/search/graphql/introspection.h"
#include "extensions/search/graphql/limits.h"
#include "extensions/search/graphql/response.h"
#include "host/api/api.h"
#include "host/api/caller.h"
#include "net/http/protocol/text.h"
#include "net/http/server/client_network.h"

namespace hansa::api::search {
namespace {

constexpr std::string_view bad_input_code = "BAD_USER_INPUT";
constexpr std::string_view not_found_code = "NOT_FOUND";
constexpr std::string_view unavailable_code = "UNAVAILABLE";
constexpr std::string_view unsupported_code = "NOT_ENABLED";

// Some fields ask the access policy, so even a response of limited size could keep a thread for long.
constexpr io::Duration max_write_time = std::chrono::seconds(10);  // For one top-level field.

http::Response graphql_response(int status, std::string json) {
  http::Response response = json_response(std::move(json));
  response.status = status;
  // The errors quote the query, whose variables the log should not have.
  if (status >= 400) response.failure = {.code = "UNSUPPORTED", .message = "the GraphQL request is not valid"};
  response.headers.add("X-Content-Type-Options", "nosniff");
  return response;
}

Result<graphql::Request> request_from_url(const http::Request& request) {
  // Clients encode these parameters as a form, in which '+' is a space. http::Query keeps it.
  std::string form = request.target.substr(std::min(request.path().size() + 1, request.target.size()));
  std::ranges::replace(form, '+', ' ');
  const http::Query query = http::Query::parse(form);
  HANSA_TRY(graphql::Value variables, graphql::parse_variables(query.get("variables").value_or("")));
  return graphql::Request{.document = std::string(query.get("query").value_or("")),
                          .operation_name = std::string(query.get("operationName").value_or("")),
                          .variables = std::move(variables)};
}

io::Task<Result<graphql::Request>> read_request(http::Request& request, BodyMemory::Reservation& memory) {
  if (request.method != http::Method::post) co_return request_from_url(request);  // zli also sends a body, unused.
  const std::string_view type = request.headers.get("Content-Type").value_or("");
  if (!http::same_name(http::trimmed(type.substr(0, type.find(';'))), "application/json")) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         "transport not supported; send a POST request with Content-Type: application/json");
  }
  HANSA_CO_TRY(const std::string body,
               co_await read_body(request, graphql::max_request_bytes, Subject::request, memory));
  co_return graphql::parse_request(body);
}

// The description of an unexpected error may name files or other repositories, so only the log gets it.
graphql::QueryError query_error(const Error& error, Logger& log) {
  switch (error.code) {
    case ErrorCode::invalid: return {error.message, bad_input_code};
    case ErrorCode::not_found: return {error.message, not_found_code};
    case ErrorCode::unsupported: return {error.message, unsupported_code};
    case ErrorCode::too_large: return {error.message, graphql::limit_exceeded};
    case ErrorCode::too_many:
    case ErrorCode::timeout:
    case ErrorCode::unavailable: return {error.message, unavailable_code};
    default: break;
  }
  log.error("failed to answer a search query", {{"error", describe(error)}});
  return {"internal error; see the log of the registry", graphql::internal_error};
}

Result<void> write_timeout() {
  return make_error(ErrorCode::unavailable, Subject::request,
                    "writing the response took too long; request a smaller page or fewer fields");
}

// Returns why results may be incomplete, or an empty string.
std::string_view index_warning(const hansa::search::Status& status, bool late) {
  if (status.state != hansa::search::Status::State::ready) return to_string(status.state);
  return late ? "late" : "";
}

}  // namespace

Endpoint::Endpoint(hansa::search::Search& search, trust::Verifier* verifier) : search_(search), verifier_(verifier) {
  auto schema = graphql::Schema::parse(schema_text());
  HANSA_ASSERT(schema.has_value(), "schema.graphql is invalid");
  schema_ = *std::move(schema);
}

io::Task<Result<Endpoint::Turn>> Endpoint::take_turn(const Call& call) {
  const std::string& user = call.access.identity().user;
  std::string caller = user.empty() ? "address " + call.credentials.client : "user " + user;
  HANSA_CO_TRY(auto place, co_await places_.take(std::move(caller), max_wait_for_own_turns));
  HANSA_CO_TRY(auto shared, co_await search_.take_turn());
  co_return Turn{std::move(place), std::move(shared)};
}

io::Task<Result<http::Response>> Endpoint::respond(const Call& call, std::function<std::string()> write) {
  std::string json;
  std::function<void()> work = [&] { json = write(); };
  HANSA_CO_RETURN_IF_ERROR(co_await search_.compute(std::move(work)));
  auto memory =
      std::make_unique<BodyMemory::Reservation>(responses_, http::client_network(call.request.connection.client));
  HANSA_CO_RETURN_IF_ERROR(memory->grow_to(json.size()));
  http::Response response = graphql_response(200, {});
  response.body = counted_text(std::move(memory), std::move(json));
  co_return response;
}

io::Task<Result<http::Response>> Endpoint::handle(Call& call) {
  BodyMemory::Reservation memory(requests_, http::client_network(call.request.connection.client));
  const Result<graphql::Request> request = co_await read_request(call.request, memory);
  if (!request) {
    if (request.error().code != ErrorCode::invalid) co_return request.error();
    co_return graphql_response(400, graphql::request_error_response({{request.error().message, bad_input_code}}));
  }
  if (call.request.method == http::Method::post) HANSA_CO_RETURN_IF_ERROR(co_await renew_caller(call));
  const std::size_t request_bytes =
      request->document.size() + request->operation_name.size() + graphql::memory_of(request->variables);
  HANSA_CO_RETURN_IF_ERROR(memory.grow_to(request_bytes));
  std::expected<std::vector<graphql::Field>, std::vector<graphql::QueryError>> fields;
  {
    HANSA_CO_TRY(const auto turn, co_await take_turn(call));
    std::function<void()> prepare = [&] { fields = graphql::prepare(*schema_, *request); };
    HANSA_CO_RETURN_IF_ERROR(co_await search_.compute(std::move(prepare)));
  }
  if (!fields) co_return graphql_response(422, graphql::request_error_response(fields.error()));
  HANSA_CO_RETURN_IF_ERROR(memory.grow_to(request_bytes + graphql::memory_of(*fields)));
  co_return co_await execute(call, *request, *fields);
}

io::Task<Result<http::Response>> Endpoint::execute(Call& call, const graphql::Request& request,
                                                   const std::vector<graphql::Field>& fields) {
  Queries queries(search_, verifier_, call.access);
  co_await queries.open(fields);
  const std::string_view warning = index_warning(search_.status(), queries.is_late());
  auto memory =
      std::make_unique<BodyMemory::Reservation>(responses_, http::client_network(call.request.connection.client));
  io::Clock& clock = call.services.clock;
  io::MonotonicTime deadline;
  Result<void> granted;
  graphql::ResponseWriter writer(request.document, [&](std::size_t bytes) {
    granted = clock.monotonic() < deadline ? memory->grow_to(bytes) : write_timeout();
    return granted.has_value();
  });
  for (const graphql::Field& field : fields) {
    HANSA_CO_TRY(const auto turn, co_await take_turn(call));
    Result<graphql::Output> output = graphql::Output();
    if (graphql::is_introspection(field)) {
      output = graphql::introspect(*schema_, field);
    } else {
      output = co_await queries.resolve(field);
      HANSA_CO_RETURN_IF_ERROR(co_await queries.verify_signatures(field));
    }
    if (!output && output.error().code == ErrorCode::cancelled) co_return output.error();
    if (!output) output = graphql::Output(query_error(output.error(), call.services.log));
    std::function<void()> write = [&] {
      deadline = clock.monotonic() + max_write_time;
      writer.add(field, *output);
      queries.release();  // Even destroying a large result would stall an event loop.
    };
    HANSA_CO_RETURN_IF_ERROR(co_await search_.compute(std::move(write)));
    if (!granted) co_return granted.error();
    if (writer.failed()) break;
  }
  http::Response response = graphql_response(200, {});
  response.body = counted_text(std::move(memory), std::move(writer).finish());
  if (!warning.empty()) response.headers.add("Hansa-Search-Index", std::string(warning));
  if (const auto omitted = queries.omissions(); !omitted.empty()) {
    response.headers.add("Hansa-Search-Partial", strings::join(omitted, ", "));
  }
  co_return response;
}

}  // namespace hansa::api::search
