#include "api/search/endpoint.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "api/api.h"
#include "api/body.h"
#include "api/search/queries.h"
#include "api/search/schema_text.h"
#include "base/assert.h"
#include "graphql/introspection.h"
#include "graphql/limits.h"
#include "graphql/response.h"
#include "http/protocol/text.h"
#include "http/server/client_network.h"
#include "io/wait.h"

namespace hansa::api::search {
namespace {

constexpr std::string_view bad_input_code = "BAD_USER_INPUT";
constexpr std::string_view not_found_code = "NOT_FOUND";
constexpr std::string_view unavailable_code = "UNAVAILABLE";
constexpr std::string_view unsupported_code = "NOT_ENABLED";

http::Response graphql_response(int status, std::string json) {
  http::Response response = json_response(std::move(json));
  response.status = status;
  response.headers.add("X-Content-Type-Options", "nosniff");
  response.headers.add("Cache-Control", "no-store");  // The answer depends on the caller.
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

io::Task<Result<graphql::Request>> read_request(Call& call) {
  http::Request& request = call.request;
  if (request.method != http::Method::post) co_return request_from_url(request);  // zli also sends a body, unused.
  const std::string_view type = request.headers.get("Content-Type").value_or("");
  if (!http::same_name(http::trimmed(type.substr(0, type.find(';'))), "application/json")) {
    co_return make_error(ErrorCode::invalid, Subject::request,
                         "transport not supported; send a POST request with Content-Type: application/json");
  }
  BodyMemory::Reservation memory(*call.services.bodies, http::client_network(request.connection.client));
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

}  // namespace

Endpoint::Endpoint(hansa::search::Search& search) : search_(search) {
  auto schema = graphql::Schema::parse(schema_text());
  HANSA_ASSERT(schema.has_value(), "schema.graphql is invalid");
  schema_ = *std::move(schema);
}

io::Task<Result<http::Response>> Endpoint::handle(Call& call) const {
  const Result<graphql::Request> request = co_await read_request(call);
  if (!request) {
    if (request.error().code != ErrorCode::invalid) co_return request.error();
    co_return graphql_response(400, graphql::request_error_response({{request.error().message, bad_input_code}}));
  }
  const auto fields = graphql::prepare(*schema_, *request);
  if (!fields) co_return graphql_response(422, graphql::request_error_response(fields.error()));
  co_return co_await execute(call, *request, *fields);
}

io::Task<Result<http::Response>> Endpoint::execute(Call& call, const graphql::Request& request,
                                                   const std::vector<graphql::Field>& fields) const {
  const auto state = search_.status().state;
  Queries queries(search_, call.access);
  graphql::ResponseWriter writer(request.document);
  auto memory = std::make_unique<BodyMemory::Reservation>(*call.services.responses,
                                                          http::client_network(call.request.connection.client));
  for (const graphql::Field& field : fields) {
    Result<graphql::Output> output = graphql::Output();
    if (graphql::is_introspection(field)) {
      output = graphql::introspect(*schema_, field);
    } else {
      output = co_await queries.resolve(field);
    }
    if (!output && output.error().code == ErrorCode::cancelled) co_return output.error();
    if (!output) output = graphql::Output(query_error(output.error(), call.services.log));
    // Writing up to max_response_bytes would stall the pulls on this event loop.
    auto write = [&] { writer.add(field, *output); };
    co_await io::blocking(io::Pool::metadata, std::move(write));
    if (writer.failed()) break;
    HANSA_CO_CHECK(memory->grow_to(writer.size()));
  }
  http::Response response = graphql_response(200, {});
  response.body = counted_text(std::move(memory), std::move(writer).finish());
  if (state != hansa::search::Status::State::ready) {
    response.headers.add("Hansa-Search-Index", std::string(to_string(state)));
  }
  co_return response;
}

}  // namespace hansa::api::search
