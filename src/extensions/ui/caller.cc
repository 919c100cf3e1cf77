#include "extensions/ui/caller.h"

#include "base/json.h"
#include "host/api/body.h"
#include "registry/auth/audit.h"

namespace hansa::api::ui {
namespace {

io::Task<Result<http::Response>> describe_caller(bool local_users, Call& call) {
  const auth::Identity& identity = call.access.identity();
  const auth::Privileges& may = call.caller.privileges;
  Json body = {{"user", identity.user},
               {"groups", identity.groups},
               {"method", auth::to_string(identity.method)},
               {"privileges", {{"account", may.account}, {"status", may.status}, {"admin", may.admin}}}};
  if (local_users) body["localUser"] = call.caller.login.origin == "local";
  http::Response response = json_response(format_json(body));
  response.headers.set("Cache-Control", "no-store");
  co_return response;
}

}  // namespace

Route caller_route(bool local_users) {
  return {.pattern = "/v2/_hansa/me", .need = Need::identity, .handler = std::bind_front(describe_caller, local_users)};
}

}  // namespace hansa::api::ui
