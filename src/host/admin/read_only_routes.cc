#include "host/admin/read_only_routes.h"

#include <optional>
#include <string>
#include <utility>

#include "catalog/plan/read_only.h"
#include "host/admin/operations.h"
#include "host/api/admin/serve.h"

namespace hansa::admin {
namespace {

answers::ReadOnlySwitch describe_switch(const std::optional<std::string>& reason) {
  return {.read_only = reason.has_value(), .reason = reason.value_or("")};
}

api::Reply<answers::ReadOnlySwitch> set_switch(catalog::Catalog& catalog, api::AdminCall& call,
                                               std::optional<std::string> reason) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());  // An outdated view could show nothing to turn off.
  catalog::Planner planner = [&](const catalog::Planning& now) { return catalog::plan_read_only(now, reason); };
  HANSA_CO_TRY(const catalog::Submitted done, co_await catalog.submit(std::move(planner)));
  if (done.changed) call.audit(reason ? "read_only_enabled" : "read_only_disabled", "*", reason.value_or(""));
  co_return describe_switch(reason);
}

api::Reply<answers::ReadOnlySwitch> show_switch(catalog::Catalog& catalog, api::AdminCall&) {
  HANSA_CO_TRY(const auto reason,
               co_await catalog.read(catalog::Freshness::current, catalog::callers_thread, catalog::read_only_reason));
  co_return describe_switch(reason);
}

}  // namespace

void add_read_only_routes(catalog::Catalog& catalog, std::vector<api::Route>& routes) {
  const auto turn_on = [&catalog](api::AdminCall& call, requests::ReadOnlyReason request) {
    return set_switch(catalog, call, std::move(request.reason));
  };
  const auto turn_off = [&catalog](api::AdminCall& call) { return set_switch(catalog, call, std::nullopt); };
  routes.push_back(api::serve(operations::get_read_only, std::bind_front(show_switch, std::ref(catalog))));
  routes.push_back(api::serve(operations::start_read_only, turn_on));
  routes.push_back(api::serve(operations::end_read_only, turn_off));
}

}  // namespace hansa::admin
