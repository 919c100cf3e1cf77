#include "extensions/ui/caller.h"

#include "extensions/sites/pairing/pairing.h"
#include "extensions/ui/operations.h"
#include "host/api/admin/serve.h"
#include "registry/auth/audit.h"

namespace hansa::api::ui {
namespace {

Reply<answers::Caller> describe_caller(catalog::Catalog& catalog, bool local_users, Call& call) {
  const auth::Identity& identity = call.access.identity();
  const auth::Privileges& may = call.caller.privileges;
  answers::Caller body{.user = identity.user,
                       .groups = identity.groups,
                       .method = std::string(auth::to_string(identity.method)),
                       .privileges = {.account = may.account, .status = may.status, .admin = may.admin}};
  if (local_users) body.local_user = call.caller.login.origin == "local";
  if (const auto mode = catalog.mode().current(); mode && mode->read_only) body.read_only = mode->read_only_reason;
  if (identity.user.empty()) co_return body;
  HANSA_CO_TRY(const auto pairing, catalog.read(sites::read_pairing));
  if (const sites::Member* primary = pairing ? pairing->primary() : nullptr) {
    body.primary = {.name = primary->name, .url = primary->url};
  }
  co_return body;
}

}  // namespace

Route caller_route(catalog::Catalog& catalog, bool local_users) {
  return serve(operations::describe_caller, std::bind_front(describe_caller, std::ref(catalog), local_users));
}

}  // namespace hansa::api::ui
