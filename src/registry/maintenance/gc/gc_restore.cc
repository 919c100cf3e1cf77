#include "registry/maintenance/gc/gc_restore.h"

#include <algorithm>
#include <set>

#include "base/io/wait.h"
#include "catalog/plan/plan_retention.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t tag_page = 500;
constexpr std::size_t max_manifests = 100'000;  // The most manifests that one call restores per repository.

struct Restorable {
  std::set<oci::Digest> manifests;
  TagEdits tags;
};

// Retention removes nothing from a repository with more than max_scanned tags, so further ones do not matter.
Result<Restorable> find_restorable(catalog::Catalog& catalog, const oci::RepositoryName& name) {
  Restorable found;
  for (std::string after; found.tags.size() <= max_scanned;) {
    HANSA_TRY(auto view, catalog.snapshot());
    if (after.empty()) {
      HANSA_TRY(const auto swept, view.swept_manifests(name, max_manifests));
      found.manifests.insert(swept.begin(), swept.end());
    }
    HANSA_TRY(const auto page, view.expired_tags(name, after, tag_page));
    for (const catalog::TagDetail& entry : page) {
      after = entry.tag.text();
      HANSA_TRY(const catalog::Revision pushed_again, view.mod_of(catalog::keys::tag(name, entry.tag)));
      HANSA_TRY(const auto present, view.manifest(name, entry.record.digest));
      if (pushed_again != 0 || (!present && !found.manifests.contains(entry.record.digest))) continue;
      found.tags.emplace(entry.tag, entry.record);
    }
    if (page.size() < tag_page) break;
  }
  return found;
}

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
  RestoreReport foreseen;
  // The restore goes on without the warning, because the content is recoverable only for a limited time.
  const auto warned = co_await foresee(name, print, foreseen);
  if (!warned && warned.error().code == ErrorCode::cancelled) co_return warned.error();
  if (!warned) print("warning: failed to evaluate the retention of " + name.text() + ": " + warned.error().message);
  HANSA_CO_RETURN_IF_ERROR(co_await restore_manifests(name, print, report));
  std::string after;
  while (true) {
    auto query = [&name, &after](catalog::Snapshot& view) { return view.expired_tags(name, after, tag_page); };
    HANSA_CO_TRY(const auto page,
                 co_await deps_.catalog.read(catalog::Freshness::local, io::Pool::metadata, std::move(query)));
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
  co_return {};
}

// Restored tags keep their age, so unchanged rules remove them again.
io::Task<Result<std::vector<Expiring>>> GcRestore::foresee(const oci::RepositoryName& name, const PrintLine& print,
                                                           RestoreReport& report) {
  auto query = [this, &name] { return find_restorable(deps_.catalog, name); };
  HANSA_CO_TRY(Restorable found, co_await io::blocking(io::Pool::metadata, std::move(query)));
  report.manifests += found.manifests.size();
  report.tags += found.tags.size();
  if (found.tags.empty()) co_return std::vector<Expiring>();
  HANSA_CO_TRY(auto expiring, co_await deps_.retention.find_expiring_after(name, std::move(found.tags)));
  // The evaluation does not know that the subject of an attachment returns too.
  std::erase_if(expiring,
                [&](const Expiring& one) { return one.tag.subject && found.manifests.contains(*one.tag.subject); });
  if (!expiring.empty()) {
    print("warning: the retention in force would remove " + std::to_string(expiring.size()) + " of the tags of " +
          name.text() + " again; change its rules to keep them");
  }
  co_return expiring;
}

io::Task<Result<RestoreReport>> GcRestore::dry_run(std::optional<oci::RepositoryName> only, PrintLine print) {
  const TryLock lock = deps_.lock.try_acquire();
  if (!lock.owns_lock()) co_return CollectionLock::busy_error();
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.barrier());
  RestoreReport report;
  const auto examine = [&](oci::RepositoryName name) -> io::Task<Result<void>> {
    HANSA_CO_TRY(auto expiring, co_await foresee(name, print, report));
    expiring.resize(std::min(expiring.size(), RetentionEnforcer::max_reported_removals));
    for (const Expiring& one : expiring) {
      print("would then remove tag " + name.text() + ":" + one.tag.tag.text() + " (" + one.reason + ")");
    }
    co_return {};
  };
  auto task = only ? examine(*std::move(only)) : for_each_repository(deps_.catalog, examine);
  HANSA_CO_RETURN_IF_ERROR(co_await std::move(task));
  co_return report;
}

// A manifest may use the body of another as a blob. The list is in no particular order, so the remaining manifests are
// retried for as long as a round makes progress.
io::Task<Result<void>> GcRestore::restore_manifests(const oci::RepositoryName& name, const PrintLine& print,
                                                    RestoreReport& report) {
  auto query = [&name](catalog::Snapshot& view) { return view.swept_manifests(name, max_manifests); };
  HANSA_CO_TRY(auto remaining,
               co_await deps_.catalog.read(catalog::Freshness::local, io::Pool::metadata, std::move(query)));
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
