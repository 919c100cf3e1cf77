#include "extensions/namespaces/api/routes.h"

#include <concepts>
#include <utility>

#include "extensions/namespaces/can_i.h"
#include "extensions/namespaces/changes.h"
#include "extensions/namespaces/operations.h"
#include "extensions/namespaces/queries.h"
#include "extensions/namespaces/space/prune.h"
#include "extensions/namespaces/space/report.h"
#include "host/api/api.h"

namespace hansa::namespaces {
namespace {

using RightsCheck = Result<void> (*)(const Request&);

Request request_of(const Ports& ports, const api::AdminCall& call) {
  return {.ports = ports,
          .registry = call.services.registry,
          .caller = Caller(call.caller, call.credentials),
          .name = json_string(*call.decoding.from_url, json_name(&requests::NamespaceInPath::name_space))};
}

template <class Answer, class Handler, class Fields>
api::Reply<Answer> run_handler(Handler handler, Request request, Fields fields) {
  if constexpr (std::invocable<Handler, const Request&>) {
    co_return co_await handler(request);
  } else {
    co_return co_await handler(request, fields);
  }
}

// `check` runs before the fields are decoded.
template <class Fields, class Answer, class Handler>
api::Route route_of(const Ports& ports, const api::Operation<Fields, Answer>& operation, Handler handler,
                    RightsCheck check = nullptr) {
  const auto respond = [&ports, handler](api::AdminCall& call, Fields fields = {}) {
    return run_handler<Answer>(handler, request_of(ports, call), std::move(fields));
  };
  const auto guard = [&ports, check, method = operation.method](const api::AdminCall& call) -> Result<void> {
    const Request request = request_of(ports, call);
    if (method != http::Method::get && request.caller.identity().anonymous() && !request.caller.is_local_operator())
      return make_error(ErrorCode::denied, Subject::request, "log in first");
    return check != nullptr ? check(request) : Result<void>();
  };
  return api::serve(operation, respond, guard);
}

}  // namespace

std::vector<api::Route> routes(const Ports& ports) {
  return {route_of(ports, operations::list_namespaces, list_namespaces),
          route_of(ports, operations::create_namespace, create_namespace, check_may_change),
          route_of(ports, operations::get_namespace, get_namespace),
          route_of(ports, operations::change_namespace, change_namespace, check_may_manage),
          route_of(ports, operations::delete_namespace, delete_namespace, check_may_change),
          route_of(ports, operations::set_namespace_member, set_member, check_may_manage),
          route_of(ports, operations::remove_namespace_member, remove_member, check_may_manage),
          route_of(ports, operations::list_namespace_repositories, list_repositories),
          route_of(ports, operations::describe_repository, describe_repository, check_is_name),
          route_of(ports, operations::list_robots, list_robots, check_owner),
          route_of(ports, operations::create_robot, create_robot, check_may_manage),
          route_of(ports, operations::change_robot, change_robot, check_may_manage),
          route_of(ports, operations::delete_robot, delete_robot, check_may_manage),
          route_of(ports, operations::rotate_robot, rotate_robot, check_may_manage),
          route_of(ports, operations::revoke_old_robot_secret, revoke_old_secrets, check_may_manage),
          route_of(ports, operations::preview_retention, show_retention, check_may_manage),
          route_of(ports, operations::apply_namespaces, apply_namespaces, check_may_change),
          route_of(ports, operations::can_i, can_i),
          route_of(ports, operations::get_space, get_space),
          route_of(ports, operations::prune_space, prune_space),
          route_of(ports, operations::get_namespace_space, get_space),
          route_of(ports, operations::prune_namespace_space, prune_space),
          route_of(ports, operations::resume_robots, resume_robots)};
}

}  // namespace hansa::namespaces
