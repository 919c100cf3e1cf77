#include "registry/maintenance/storage/bucket_sweeper.h"

#include <algorithm>
#include <chrono>
#include <span>

#include "base/io/wait.h"
#include "bucket/object.h"
#include "catalog/jobs/parallel.h"
#include "catalog/plan/plan_adoption.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t deletes_in_flight = 8;
constexpr std::size_t orphans_per_check = 1000;    // Deletes between two checks of the metadata.
constexpr std::size_t max_printed_objects = 1000;  // Per store and dry run.

template <class T>
std::vector<T> slice(const std::vector<T>& items, std::size_t at, std::size_t count) {
  const auto part = std::span(items).subspan(at, std::min(count, items.size() - at));
  return {part.begin(), part.end()};
}

}  // namespace

io::Task<Result<void>> BucketSweeper::require_collectable() {
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.barrier());
  HANSA_CO_TRY(const auto store, deps_.catalog.read(catalog::unfinished_adoption));
  if (!store) co_return {};
  co_return make_error(ErrorCode::precondition, "garbage collection waits for the import of zot's images in store " +
                                                    *store + "; if no node is importing, start one with that store");
}

io::Task<Result<void>> BucketSweeper::require_sound_metadata() {
  HANSA_CO_RETURN_IF_ERROR(co_await require_collectable());
  if (deps_.buckets.verify_metadata) HANSA_CO_RETURN_IF_ERROR(co_await deps_.buckets.verify_metadata());
  auto check = [this] { return !deps_.may_sweep || deps_.may_sweep(); };
  const bool allowed = co_await io::blocking(io::Pool::maintenance, std::move(check));
  if (allowed) co_return {};
  co_return make_error(ErrorCode::precondition,
                       "no objects are deleted while the metadata store has an alarm; see `hansa cluster status`");
}

io::Task<Result<catalog::TaskLeadership>> BucketSweeper::leadership() {
  HANSA_CO_TRY(auto leader, co_await deps_.remover.hold_leadership());
  if (!leader) co_return make_error(ErrorCode::unavailable, "another node has taken over garbage collection");
  co_return *std::move(leader);
}

Result<TrashRules> BucketSweeper::trash_rules(const std::string& store) {
  HANSA_TRY(const auto clock, deps_.catalog.read(&catalog::Snapshot::tick));
  const auto grace = std::chrono::duration_cast<std::chrono::milliseconds>(options_.of_store(store).grace);
  return TrashRules{.age = {.ticks = catalog::sweep_age, .measured_ms = grace.count()},
                    .horizon = clock ? horizon_for(clock->record, options_.upload_lifetime) : 0};
}

io::Task<Result<void>> BucketSweeper::sweep(Cycle cycle) {
  HANSA_CO_RETURN_IF_ERROR(co_await require_sound_metadata());
  HANSA_CO_TRY(const TrashRules rules, trash_rules(cycle.store));
  const bool is_paused = paused_until_.contains(cycle.store) && deps_.clock.monotonic() < paused_until_.at(cycle.store);
  if (cycle.manual || !is_paused) HANSA_CO_RETURN_IF_ERROR(co_await trash_unreferenced(cycle.store));
  HANSA_CO_RETURN_IF_ERROR(co_await empty_trash(cycle.store, rules));
  const auto scanned = scanned_at_.find(cycle.store);
  const bool due = cycle.manual || scanned == scanned_at_.end() ||
                   deps_.clock.monotonic() - scanned->second >= options_.orphan_scan_interval;
  if (due && rules.horizon != 0) HANSA_CO_RETURN_IF_ERROR(co_await delete_orphans(cycle.store, rules.horizon));
  co_return {};
}

io::Task<Result<std::vector<catalog::ObjectId>>> BucketSweeper::next_unreferenced(const std::string& store,
                                                                                  std::string& after,
                                                                                  std::size_t& pages) {
  GarbagePage<catalog::ObjectId> page;
  auto query = [this, &store, &after, &page, &pages]() -> Result<bool> {
    ++pages;
    HANSA_TRY(page, deps_.catalog.read(find_unreferenced_objects, store, after));
    after = page.next;
    return !page.items.empty() || after.empty();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::metadata, std::move(query)));
  co_return std::move(page.items);
}

io::Task<Result<std::vector<DueTrash>>> BucketSweeper::next_trash(const std::string& store, TrashRules rules,
                                                                  std::string& after) {
  GarbagePage<DueTrash> page;
  auto query = [this, &store, &rules, &after, &page]() -> Result<bool> {
    HANSA_TRY(page, deps_.catalog.read(find_due_trash, deps_.buckets, store, rules, after));
    after = page.next;
    return !page.items.empty() || after.empty();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::metadata, std::move(query)));
  co_return std::move(page.items);
}

io::Task<Result<void>> BucketSweeper::trash_unreferenced(std::string store) {
  std::string after;
  std::size_t pages = 0;
  do {
    HANSA_CO_TRY(const auto objects, co_await next_unreferenced(store, after, pages));
    for (std::size_t at = 0; at < objects.size(); at += catalog::max_sweep_records) {
      HANSA_CO_TRY(const auto leader, co_await leadership());
      catalog::Planner plan = [chunk = slice(objects, at, catalog::max_sweep_records),
                               leader](const catalog::Planning& planning) {
        return plan_trash_objects(planning, chunk, leader);
      };
      HANSA_CO_TRY(const std::size_t removed, co_await deps_.remover.remove(std::move(plan)));
      swept_ += removed;
    }
  } while (!after.empty());
  const io::Duration pause = pause_after_object_scan(pages, options_.orphan_scan_interval);
  paused_until_.insert_or_assign(store, deps_.clock.monotonic() + pause);
  co_return {};
}

io::Task<Result<void>> BucketSweeper::empty_trash(std::string store, TrashRules rules) {
  std::string after;
  std::size_t deleted = 0;
  do {
    HANSA_CO_TRY(const auto due, co_await next_trash(store, rules, after));
    for (std::size_t at = 0; at < due.size(); at += catalog::max_sweep_records) {
      HANSA_CO_RETURN_IF_ERROR(co_await delete_trash(store, slice(due, at, catalog::max_sweep_records), rules.horizon));
    }
    deleted += static_cast<std::size_t>(std::ranges::count(due, true, &DueTrash::delete_object));
  } while (!after.empty());
  if (deleted > 0) deps_.log.info("deleted objects from the trash", {{"store", store}, {"count", deleted}});
  co_return {};
}

io::Task<Result<void>> BucketSweeper::delete_trash(std::string store, std::vector<DueTrash> due,
                                                   catalog::TickNumber horizon) {
  std::vector<std::string> keys;
  std::vector<catalog::TrashEntry> entries;
  bool any_expired = false;
  for (DueTrash& one : due) {
    const catalog::BucketObject& object = one.entry.record.object;
    if (one.delete_object) keys.push_back(object.key);
    if (one.delete_object && !object.adopted) keys.push_back(bucket::checksums_key(object.key));
    any_expired = any_expired || (!object.adopted && object.tick < horizon);
    entries.push_back(std::move(one.entry));
  }
  HANSA_CO_TRY(const auto leader, co_await leadership());
  if (!keys.empty()) HANSA_CO_RETURN_IF_ERROR(co_await delete_keys(store, std::move(keys)));
  if (any_expired) HANSA_CO_RETURN_IF_ERROR(co_await raise_horizon(horizon));
  catalog::Planner plan = [&entries, &leader](const catalog::Planning& planning) {
    return plan_trash_deleted(planning, entries, leader);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.remover.remove(std::move(plan)));
  co_return {};
}

io::Task<Result<void>> BucketSweeper::delete_orphans(std::string store, catalog::TickNumber horizon) {
  HANSA_CO_TRY(Orphans orphans, co_await find_orphans(deps_.catalog, deps_.buckets, store, horizon));
  if (!orphans.keys.empty() || !orphans.uploads.empty()) {
    HANSA_CO_RETURN_IF_ERROR(co_await raise_horizon(horizon));
    // No commit can name one of the keys from now on, but one may have done so since the scan began.
    HANSA_CO_RETURN_IF_ERROR(co_await drop_named_keys(deps_.catalog, orphans.keys));
    for (std::size_t at = 0; at < orphans.keys.size(); at += orphans_per_check) {
      HANSA_CO_RETURN_IF_ERROR(co_await delete_keys(store, slice(orphans.keys, at, orphans_per_check)));
    }
    swept_ += orphans.keys.size();
    object_store::ObjectStore& objects = *deps_.buckets.stores.at(store);
    jobs::Step abort = [&objects, &orphans](std::size_t i) { return objects.abort_upload(orphans.uploads[i]); };
    HANSA_CO_RETURN_IF_ERROR(co_await jobs::run_parallel(orphans.uploads.size(), deletes_in_flight, std::move(abort)));
    deps_.log.info("deleted the objects of unfinished pushes",
                   {{"store", store}, {"count", orphans.keys.size()}, {"uploads", orphans.uploads.size()}});
  }
  if (!orphans.more) scanned_at_.insert_or_assign(store, deps_.clock.monotonic());
  co_return {};
}

io::Task<Result<void>> BucketSweeper::delete_keys(std::string store, std::vector<std::string> keys) {
  HANSA_CO_RETURN_IF_ERROR(co_await require_sound_metadata());
  object_store::ObjectStore& objects = *deps_.buckets.stores.at(store);
  jobs::Step remove = [&objects, &keys](std::size_t i) { return objects.remove(keys[i]); };
  co_return co_await jobs::run_parallel(keys.size(), deletes_in_flight, std::move(remove));
}

io::Task<Result<void>> BucketSweeper::raise_horizon(catalog::TickNumber tick) {
  HANSA_CO_TRY(const auto leader, co_await leadership());
  catalog::Planner plan = [tick, &leader](const catalog::Planning& planning) {
    return plan_raise_horizon(planning, tick, leader);
  };
  HANSA_CO_TRY(const auto raised, co_await deps_.catalog.submit(std::move(plan)));
  if (raised.changed) HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.barrier());
  co_return {};
}

io::Task<Result<void>> BucketSweeper::dry_run(Cycle cycle, const PrintLine& print) {
  const object_store::ObjectStore& objects = *deps_.buckets.stores.at(cycle.store);
  std::size_t printed = 0;
  const auto report = [&](const std::string& key, const std::string& cause) {
    if (++printed < max_printed_objects) print("would remove object " + objects.location(key) + " (" + cause + ")");
    if (printed == max_printed_objects) print("would remove more objects from store " + cycle.store);
  };
  HANSA_CO_TRY(const TrashRules rules, trash_rules(cycle.store));
  std::string after;
  std::size_t pages = 0;
  do {
    HANSA_CO_TRY(const auto unreferenced, co_await next_unreferenced(cycle.store, after, pages));
    for (const catalog::ObjectId& id : unreferenced) report(id.key, "nothing references " + id.digest.text());
  } while (!after.empty());
  do {
    HANSA_CO_TRY(const auto due, co_await next_trash(cycle.store, rules, after));
    for (const DueTrash& one : due) {
      if (one.delete_object) report(one.entry.record.object.key, "in the trash");
    }
  } while (!after.empty());
  if (!cycle.manual || rules.horizon == 0) co_return {};  // Lists cost money.
  HANSA_CO_TRY(const Orphans orphans, co_await find_orphans(deps_.catalog, deps_.buckets, cycle.store, rules.horizon));
  for (const std::string& key : orphans.keys) report(key, "left by an unfinished push");
  for (const object_store::MultipartUpload& upload : orphans.uploads) report(upload.key, "unfinished multipart upload");
  co_return {};
}

}  // namespace hansa::maintenance
