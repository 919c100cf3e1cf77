#include "extensions/accounts/login_requirement.h"

#include <string>
#include <utility>

#include "catalog/catalog.h"
#include "extensions/accounts/records.h"

namespace hansa::accounts {
namespace {

io::Task<Result<void>> store_requirement(catalog::Catalog& catalog, bool waive) {
  catalog::Planner planner = [waive](const catalog::Planning& planning) -> Result<catalog::Plan> {
    const std::string key(keys::login_requirement);
    meta::Commit commit = catalog::empty_commit(planning);
    HANSA_TRY(const auto stored, catalog::find_for_update<LoginRequirementRecord>(planning.view, key, commit));
    const std::int64_t now_ms = io::unix_ms(planning.wall);
    if (!waive && stored && (stored->waived_until_ms == 0 || now_ms < stored->waived_until_ms)) return catalog::Plan{};
    LoginRequirementRecord record = stored.value_or(LoginRequirementRecord{});
    record.waived_until_ms = waive ? now_ms + io::milliseconds_in(login_waiver_time) : 0;
    catalog::put_record(commit, key, record);
    return catalog::plan_of(std::move(commit));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner)));
  co_return {};
}

}  // namespace

Result<bool> are_logins_required(catalog::Catalog& catalog) {
  HANSA_TRY(const auto record, catalog.read(catalog::find_record<LoginRequirementRecord>, keys::login_requirement));
  return record && record->waived_until_ms == 0;
}

io::Task<Result<void>> require_logins(catalog::Catalog& catalog) {
  return store_requirement(catalog, false);
}

io::Task<Result<void>> waive_logins(catalog::Catalog& catalog) {
  return store_requirement(catalog, true);
}

}  // namespace hansa::accounts
