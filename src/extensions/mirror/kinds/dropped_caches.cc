#include "extensions/mirror/kinds/dropped_caches.h"

#include <optional>
#include <utility>

#include "catalog/drop_cache.h"
#include "catalog/jobs/runner.h"

namespace hansa::mirror::kinds {

io::Task<void> run_dropped_cache_job(catalog::Catalog& catalog, Logger& log) {
  std::optional<catalog::Revision> scanned_for;  // The revision of the namespaces.
  io::BootTime scanned_at = catalog.boot_time();
  jobs::Work work = [&](jobs::Round&) -> io::Task<Result<void>> {
    HANSA_CO_TRY(const auto namespaces, catalog.read(&catalog::Snapshot::mod_of, catalog::key_name::namespace_index));
    if (scanned_for == namespaces && catalog.boot_time() - scanned_at < dropped_cache_scan_interval) co_return {};
    HANSA_CO_RETURN_IF_ERROR(co_await catalog::remove_dropped_caches(catalog, ""));
    scanned_for = namespaces;
    scanned_at = catalog.boot_time();
    co_return {};
  };
  jobs::Schedule schedule{.job = jobs::named("remove-dropped-caches"),
                          .period = namespace_check_interval,
                          .failure = "failed to remove a dropped cache"};
  co_await jobs::run(catalog, log, std::move(schedule), std::move(work));
}

}  // namespace hansa::mirror::kinds
