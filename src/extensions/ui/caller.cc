#include "extensions/ui/caller.h"

#include "base/json.h"
#include "host/api/body.h"
#include "registry/auth/audit.h"

namespace hansa::api::ui {
namespace {

io::Task<Result<http::Response>> describe_caller(Call& call) {
  const auth::Identity& identity = call.access.identity();
  const auth::Privileges& may = call.caller.privileges;
  const Json body = {{"user", identity.user},
                     {"groups", identity.groups},
                     {"method", auth::to_string(identity.method)},
                     {"privileges", {{"account", may.account}, {"status", may.status}, {"admin", may.admin}}}};
  http::Response response = json_response(format_json(body));
  response.headers.set("Cache-Control", "no-store");
  co_return response;
}

}  // namespace

Route caller_route() {
  return {.pattern = "/v2/_hansa/me", .need = Need::identity, .handler = describe_caller};
}

}  // namespace hansa::api::ui
