#include "extensions/namespaces/api/routes.h"

#include <utility>

#include "extensions/namespaces/can_i.h"
#include "extensions/namespaces/changes.h"
#include "extensions/namespaces/queries.h"
#include "extensions/namespaces/space/prune.h"
#include "extensions/namespaces/space/report.h"
#include "host/api/admin/route.h"

namespace hansa::namespaces {
namespace {

struct Operation {
  http::Method method;
  const char* path;
  Answer (*handler)(const Request&);
  catalog::Modes modes;
  api::Need need = api::Need::user;
  int status = 200;

  bool has_body() const { return method != http::Method::get && method != http::Method::del; }
};

constexpr Operation operations[] = {
    {http::Method::get, namespaces_path, list_namespaces, catalog::modes::serving, api::Need::identity},
    {http::Method::post, namespaces_path, create_namespace, catalog::modes::writable, api::Need::admin, 201},
    {http::Method::get, namespace_path, get_namespace, catalog::modes::serving, api::Need::identity},
    {http::Method::patch, namespace_path, change_namespace, catalog::modes::primary},
    {http::Method::del, namespace_path, delete_namespace, catalog::modes::writable, api::Need::admin},
    {http::Method::put, members_path, set_member, catalog::modes::primary},
    {http::Method::del, members_path, remove_member, catalog::modes::primary},
    {http::Method::get, repositories_path, list_repositories, catalog::modes::serving, api::Need::identity},
    {http::Method::put, repositories_path, describe_repository, catalog::modes::writable, api::Need::identity},
    {http::Method::get, robots_path, list_robots, catalog::modes::serving, api::Need::identity},
    {http::Method::post, robots_path, create_robot, catalog::modes::writable, api::Need::user, 201},
    {http::Method::patch, robot_path, change_robot, catalog::modes::primary},
    {http::Method::del, robot_path, delete_robot, catalog::modes::primary},
    {http::Method::post, secret_path, rotate_robot, catalog::modes::primary},
    {http::Method::del, old_secret_path, revoke_old_secrets, catalog::modes::primary},
    {http::Method::post, preview_path, show_retention, catalog::modes::serving},
    {http::Method::post, apply_path, apply_namespaces, catalog::modes::primary},
    {http::Method::get, can_i_path, can_i, catalog::modes::serving, api::Need::identity},
    {http::Method::get, space_path, get_space, catalog::modes::serving, api::Need::admin},
    {http::Method::post, prune_path, prune_space, catalog::modes::writable, api::Need::admin},
    {http::Method::get, namespace_space_path, get_space, catalog::modes::serving, api::Need::identity},
    {http::Method::post, namespace_prune_path, prune_space, catalog::modes::writable, api::Need::identity},
    {http::Method::post, resume_path, resume_robots, catalog::modes::primary, api::Need::local},
};

Answer serve(const Ports& ports, const Operation& operation, api::AdminCall& call) {
  const Request request{.ports = ports,
                        .registry = call.services.registry,
                        .caller = Caller(call.caller, call.credentials),
                        .name = call.pattern.contains("{namespace}") ? call.path("namespace") : "",
                        .robot = call.pattern.contains("{robot}") ? call.path("robot") : "",
                        .query = call.query,
                        .body = call.body};
  if (operation.method != http::Method::get && request.caller.identity().anonymous() &&
      !request.caller.is_local_operator()) {
    co_return make_error(ErrorCode::denied, Subject::request, "log in first");
  }
  // A request with a body has no parameters. One such as "?dryRun=true" is refused, because it would have no effect.
  if (operation.has_body()) HANSA_CO_RETURN_IF_ERROR(call.query.finish());
  co_return co_await operation.handler(request);
}

}  // namespace

std::vector<api::Route> routes(const Ports& ports) {
  std::vector<api::Route> all;
  for (const Operation& operation : operations) {
    // A route that anonymous callers can reach takes only a small body.
    const bool is_large = operation.has_body() && operation.need != api::Need::identity;
    all.push_back(api::json_route({.method = operation.method,
                                   .pattern = operation.path,
                                   .need = operation.need,
                                   .modes = operation.modes,
                                   .status = operation.status,
                                   .body_limit = is_large ? max_request_bytes : api::small_body,
                                   .read_only = operation.handler == show_retention},
                                  std::bind_front(serve, std::cref(ports), std::cref(operation))));
  }
  return all;
}

}  // namespace hansa::namespaces
