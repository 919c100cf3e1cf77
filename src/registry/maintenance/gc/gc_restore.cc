#include "registry/maintenance/gc/gc_restore.h"

#include "base/io/wait.h"
#include "catalog/plan/plan_retention.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t tag_page = 500;
constexpr std::size_t max_manifests = 100'000;  // The most manifests that one call restores per repository.

}  // namespace

io::Task<Result<RestoreReport>> GcRestore::restore(std::optional<oci::RepositoryName> only, PrintLine print) {
  const TryLock lock = deps_.lock.try_acquire();
  if (!lock.owns_lock()) co_return CollectionLock::busy_error();
  RestoreReport report;
  if (only) {
    HANSA_CO_RETURN_IF_ERROR(co_await restore_repository(*std::move(only), print, report));
  } else {
    HANSA_CO_RETURN_IF_ERROR(
        co_await for_each_repository(deps_.catalog, [this, &print, &report](oci::RepositoryName name) {
          return restore_repository(std::move(name), print, report);
        }));
  }
  // Restore the files after the records that reference them.
  HANSA_CO_TRY(report.files, co_await deps_.sweeper.restore_trash());
  deps_.log.info("restored garbage-collected content", {{"manifests", report.manifests},
                                                        {"tags", report.tags},
                                                        {"files", report.files},
                                                        {"unrecoverable", report.impossible}});
  co_return report;
}

io::Task<Result<void>> GcRestore::restore_repository(oci::RepositoryName name, const PrintLine& print,
                                                     RestoreReport& report) {
  HANSA_CO_RETURN_IF_ERROR(co_await restore_manifests(name, print, report));
  const std::uint64_t earlier_tags = report.tags;
  std::string after;
  while (true) {
    auto query = [this, &name, &after]() -> Result<std::vector<catalog::TagDetail>> {
      HANSA_TRY(auto view, deps_.catalog.snapshot());
      return view.expired_tags(name, after, tag_page);
    };
    HANSA_CO_TRY(const auto page, co_await io::blocking(io::Pool::metadata, std::move(query)));
    for (const catalog::TagDetail& entry : page) {
      after = entry.tag.text();
      catalog::Planner plan = [&name, &entry](const catalog::Planning& planning) {
        return plan_restore_tag(planning, name, entry.tag);
      };
      auto restored = co_await deps_.catalog.submit(std::move(plan));
      if (restored && restored->changed) ++report.tags;
      if (restored) continue;
      if (restored.error().code != ErrorCode::missing_reference) co_return restored.error();
      if (!entry.record.upstream.empty()) continue;  // Periodic sync keeps such records for good.
      ++report.impossible;
      print("cannot restore " + name.text() + ":" + entry.tag.text() + ": " + restored.error().message);
    }
    if (page.size() < tag_page) break;
  }
  if (report.tags > earlier_tags) HANSA_CO_RETURN_IF_ERROR(co_await warn_of_retention(name, print));
  co_return {};
}

// Restored tags keep their age, so unchanged rules remove them again.
io::Task<Result<void>> GcRestore::warn_of_retention(const oci::RepositoryName& name, const PrintLine& print) {
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.barrier());
  HANSA_CO_TRY(const auto expiring, co_await deps_.retention.find_expiring_tags(name));
  if (expiring.empty()) co_return {};
  print("warning: the retention in force would remove " + std::to_string(expiring.size()) + " of the tags of " +
        name.text() + " again; `hansa gc --dry-run` lists them");
  co_return {};
}

// A manifest may use the body of another as a blob. The list is in no particular order, so the remaining manifests are
// retried for as long as a round makes progress.
io::Task<Result<void>> GcRestore::restore_manifests(const oci::RepositoryName& name, const PrintLine& print,
                                                    RestoreReport& report) {
  auto query = [this, &name]() -> Result<std::vector<oci::Digest>> {
    HANSA_TRY(auto view, deps_.catalog.snapshot());
    return view.swept_manifests(name, max_manifests);
  };
  HANSA_CO_TRY(auto remaining, co_await io::blocking(io::Pool::metadata, std::move(query)));
  if (remaining.size() == max_manifests) {
    print("one run restores at most " + std::to_string(max_manifests) + " manifests of " + name.text() +
          "; run `hansa gc --undo` again for the rest");
  }
  bool progress = true;
  std::vector<std::string> failures;
  while (progress && !remaining.empty()) {
    progress = false;
    failures.clear();
    std::vector<oci::Digest> retry;
    for (const oci::Digest& digest : remaining) {
      catalog::Planner plan = [&name, &digest](const catalog::Planning& planning) {
        return plan_restore_manifest(planning, name, digest);
      };
      auto restored = co_await deps_.catalog.submit(std::move(plan), catalog::Weight::heavy);
      if (restored) {
        progress = true;
        if (restored->changed) ++report.manifests;
      } else if (restored.error().code == ErrorCode::missing_reference) {
        retry.push_back(digest);
        failures.push_back(restored.error().message);
      } else if (restored.error().code != ErrorCode::not_found) {  // not_found means that the tombstone has expired.
        co_return restored.error();
      }
    }
    remaining = std::move(retry);
  }
  report.impossible += remaining.size();
  for (const std::string& failure : failures) print("cannot restore a manifest: " + failure);
  co_return {};
}

}  // namespace hansa::maintenance
