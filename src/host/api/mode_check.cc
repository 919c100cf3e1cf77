#include "host/api/mode_check.h"

#include "catalog/catalog.h"
#include "host/api/api.h"

namespace hansa::api {
namespace {

// A site that is closed to clients serves its administrators like a standby, so that they can inspect and export it.
catalog::Modes modes_for_caller(const Call& call, const Route& route) {
  using catalog::SiteRole;
  const bool is_admin = call.caller.privileges.admin || call.access.is_admin();
  if (!is_admin || !route.modes.contains(SiteRole::standby, false)) return route.modes;
  return route.modes.with(SiteRole::joining).with(SiteRole::fenced);
}

}  // namespace

bool mode_admits(const Call& call, const Route& route) {
  if (call.services.catalog == nullptr || route.modes == catalog::modes::all) return true;
  const Result<catalog::Mode> mode = call.services.catalog->mode().current();
  if (!mode) return modes_for_caller(call, route) == catalog::modes::all;
  return route.modes.contains(*mode) || modes_for_caller(call, route).contains(*mode);
}

io::Task<Result<void>> check_current_mode(const Call& call, const Route& route) {
  catalog::Catalog& catalog = *call.services.catalog;
  const auto passed = co_await catalog.barrier();
  const auto read_mode = [&catalog](catalog::Snapshot& view) { return catalog.mode().in(view); };
  HANSA_CO_TRY(const catalog::Mode mode, catalog.read(read_mode));
  const catalog::Modes allowed = modes_for_caller(call, route);
  if (allowed.contains(mode)) co_return {};
  // A fenced site may never get its quorum back, and its clients need to learn where the primary is.
  if (!passed && mode.role != catalog::SiteRole::fenced) co_return passed.error();
  co_return catalog::refusal_in(mode, allowed);
}

}  // namespace hansa::api
