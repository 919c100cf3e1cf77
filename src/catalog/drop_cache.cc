#include "catalog/drop_cache.h"

#include "base/io/wait.h"

namespace hansa::catalog {

io::Task<Result<void>> drop_cache(Catalog& catalog, oci::RepositoryName name, AfterDrop after) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  HANSA_CO_TRY(const auto first, catalog.read(kind_record, name));
  const Planner plan = [&](const Planning& planning) -> Result<Plan> {
    // A pull may turn the free name into a new cache at once. Dropping that one too would never end.
    HANSA_TRY(const auto now, kind_record(planning.view, name));
    if (after == AfterDrop::free && now.create != first.create) return Plan{};
    return plan_drop_cache(planning, name, after);
  };
  while (true) {
    HANSA_CO_TRY(const Submitted step, co_await catalog.submit(plan, Weight::heavy));
    if (!step.changed) co_return {};
  }
}

io::Task<Result<void>> remove_dropped_caches(Catalog& catalog, std::string prefix) {
  std::vector<oci::RepositoryName> dropped;
  std::string after;
  const auto scan_page = [&](Snapshot& view) -> Result<bool> {
    HANSA_TRY(const auto page, list_kinds(view, prefix, after, records_per_scan_page));
    for (const auto& [name, kind] : page) {
      after = name.text();
      if (kind != RepositoryKind::cache) continue;
      HANSA_TRY(const NameState state, name_state(view, name));
      if (state.is_dropped) dropped.push_back(name);
    }
    return page.size() < records_per_scan_page;
  };
  auto step = [&] { return catalog.read(scan_page); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::query, std::move(step)));
  for (const oci::RepositoryName& name : dropped) {
    // Another node may have finished the removal, and a rule that names the repository may have filled it again.
    HANSA_CO_TRY(const NameState state, catalog.read(name_state, name));
    if (state.is_dropped) HANSA_CO_RETURN_IF_ERROR(co_await drop_cache(catalog, name, AfterDrop::free));
  }
  co_return {};
}

}  // namespace hansa::catalog
