#include "extensions/namespaces/api/routes.h"

#include <utility>

#include "extensions/namespaces/changes.h"
#include "extensions/namespaces/queries.h"
#include "extensions/namespaces/space/prune.h"
#include "extensions/namespaces/space/report.h"
#include "host/api/api.h"
#include "host/api/body.h"
#include "host/api/caller.h"

namespace hansa::namespaces {
namespace {

struct Operation {
  http::Method method;
  const char* path;
  Answer (*handler)(const Request&);
  api::Need need = api::Need::user;
  int status = 200;
};

constexpr Operation operations[] = {
    {http::Method::get, namespaces_path, list_namespaces, api::Need::identity},
    {http::Method::post, namespaces_path, create_namespace, api::Need::admin, 201},
    {http::Method::get, namespace_path, get_namespace, api::Need::identity},
    {http::Method::patch, namespace_path, change_namespace},
    {http::Method::del, namespace_path, delete_namespace, api::Need::admin},
    {http::Method::put, members_path, set_member},
    {http::Method::del, members_path, remove_member},
    {http::Method::get, repositories_path, list_repositories, api::Need::identity},
    {http::Method::put, repositories_path, describe_repository, api::Need::identity},
    {http::Method::get, robots_path, list_robots, api::Need::identity},
    {http::Method::post, robots_path, create_robot, api::Need::user, 201},
    {http::Method::patch, robot_path, change_robot},
    {http::Method::del, robot_path, delete_robot},
    {http::Method::post, secret_path, rotate_robot},
    {http::Method::post, preview_path, show_retention},
    {http::Method::post, apply_path, apply_namespaces},
    {http::Method::get, can_i_path, can_i, api::Need::identity},
    {http::Method::get, space_path, get_space, api::Need::admin},
    {http::Method::post, prune_path, prune_space, api::Need::admin},
    {http::Method::get, namespace_space_path, get_space, api::Need::identity},
    {http::Method::post, namespace_prune_path, prune_space, api::Need::identity},
};
constexpr const char* query_names[] = {"prefix",     "n",       "last",   "user", "group", "source",
                                       "repository", "version", "action", "as",   "purge"};

bool has_body(const Operation& operation) {
  return operation.method != http::Method::get && operation.method != http::Method::del;
}

Result<Json> query_of(const http::Request& request) {
  Json query = Json::object();
  for (const char* name : query_names) {
    const auto values = request.query.all(name);
    if (values.size() > 1) return field_error(ErrorCode::invalid, name, "must have only one value");
    if (!values.empty()) query[name] = values[0];
  }
  return query;
}

io::Task<Result<Json>> read_json_body(api::Call& call) {
  if (call.access.identity().anonymous()) co_return make_error(ErrorCode::denied, Subject::request, "log in first");
  api::BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
  HANSA_CO_TRY(const std::string body,
               co_await api::read_body(call.request, max_request_bytes, Subject::request, memory));
  HANSA_CO_RETURN_IF_ERROR(co_await api::renew_caller(call));
  co_return parse_json(body);
}

io::Task<Result<http::Response>> serve(const Ports& ports, const Operation& operation, api::Call& call) {
  const std::size_t slash =
      std::string_view(operation.path).contains("{robot}") ? call.parameter.find('/') : std::string::npos;
  Request request{.ports = ports,
                  .caller = Caller(call.caller, call.credentials),
                  .name = call.parameter.substr(0, slash),
                  .robot = slash == std::string::npos ? "" : call.parameter.substr(slash + 1)};
  HANSA_CO_TRY(request.query, query_of(call.request));
  if (has_body(operation)) {
    HANSA_CO_TRY(request.body, co_await read_json_body(call));
  }
  HANSA_CO_TRY(const Json answer, co_await operation.handler(request));
  http::Response response = api::json_response(format_json(answer));
  response.status = operation.status;
  response.headers.add("Cache-Control", "no-store");
  co_return response;
}

}  // namespace

std::vector<api::Route> routes(const Ports& ports) {
  std::vector<api::Route> all;
  for (const Operation& operation : operations) {
    all.push_back({.method = operation.method,
                   .pattern = operation.path,
                   .need = operation.need,
                   .handler = std::bind_front(serve, std::cref(ports), std::cref(operation)),
                   .body_limit = has_body(operation) ? max_request_bytes : api::small_body});
  }
  return all;
}

io::Task<Result<std::string>> answer_on_socket(const Ports& ports, std::string line) {
  const Json sent = parse_json(line);
  if (!sent.is_object()) co_return make_error(ErrorCode::invalid, "the request is malformed or too long");
  const std::string path = json_string(sent, "path");
  Answer (*handler)(const Request&) = path == resume_operation ? resume_robots : nullptr;
  for (const Operation& one : operations) {
    if (path == one.path && json_string(sent, "method") == http::to_string(one.method)) handler = one.handler;
  }
  if (handler == nullptr) co_return make_error(ErrorCode::invalid, "this server does not know the request");
  const Request request{.ports = ports,
                        .caller = Caller(),
                        .name = json_string(sent, "namespace"),
                        .robot = json_string(sent, "robot"),
                        .query = json_member(sent, "query"),
                        .body = json_member(sent, "body")};
  HANSA_CO_TRY(const Json answer, co_await handler(request));
  co_return format_json(answer);
}

}  // namespace hansa::namespaces
