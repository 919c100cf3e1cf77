#include "bucket/records.h"

#include <optional>
#include <utility>

#include "catalog/plan/plan_objects.h"

namespace hansa::bucket {
namespace {

io::Task<Result<std::optional<Object>>> handle_damage(catalog::Catalog& catalog, Object object) {
  // The view may be so old that the key has been replaced and deleted since. The plan is then empty.
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  const catalog::ObjectId id{.store = object.store, .digest = object.digest, .key = object.key};
  catalog::Planner planner = [id](const catalog::Planning& now) { return catalog::plan_mark_damaged(now, id); };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner)));
  HANSA_CO_TRY(const auto entry, catalog.read(catalog::find_object, object.store, object.digest));
  if (!entry || entry->record.damaged) co_return std::optional<Object>();
  co_return std::optional(object_of(*entry));
}

}  // namespace

Object object_of(const catalog::ObjectEntry& entry) {
  const catalog::BucketObject& object = entry.record.object;
  return {.store = entry.store,
          .digest = entry.digest,
          .key = object.key,
          .size = object.size,
          .checksums = object.checksums};
}

catalog::BucketObject record_of(const Object& object) {
  const auto tick = tick_of_key(object.key);
  HANSA_ASSERT(tick.has_value(), "the key of a new object contains a tick");
  return {.key = object.key, .size = object.size, .tick = *tick, .adopted = false, .checksums = object.checksums};
}

DamageHandler damage_handler(catalog::Catalog& catalog) {
  return [&catalog](Object object) { return handle_damage(catalog, std::move(object)); };
}

io::Task<Result<bool>> confirm_object(catalog::Catalog& catalog, Storage& storage, catalog::ObjectEntry entry) {
  if (entry.record.damaged) co_return false;
  if (co_await storage.may_exist(object_of(entry))) co_return true;
  HANSA_CO_TRY(const auto other, co_await handle_damage(catalog, object_of(entry)));
  co_return other && other->store == entry.store;
}

// An object that no record comes to name is removed by the scan for orphans.
io::Task<Result<bool>> restore_from_cache(catalog::Catalog& catalog, Storage& storage, Object damaged) {
  if (!storage.is_cached(damaged.digest)) co_return false;
  HANSA_CO_TRY(auto reader, co_await storage.open(damaged));
  HANSA_CO_TRY(const auto upload, storage.begin_upload(damaged.store, damaged.digest.algorithm()));
  blob::ReaderBody content(std::move(reader), 0);
  const auto appended = co_await upload->append(content, damaged.digest);
  if (!appended) co_await upload->abort();
  if (!appended) co_return appended.error();
  const auto created = co_await upload->finish(damaged.digest);
  co_await upload->abort();
  if (!created) co_return created.error();
  const catalog::ObjectId id{.store = damaged.store, .digest = damaged.digest, .key = damaged.key};
  catalog::Planner planner = [id, uploaded = record_of(*created)](const catalog::Planning& now) {
    return catalog::plan_replace_damaged(now, id, uploaded);
  };
  HANSA_CO_TRY(const auto replaced, co_await catalog.submit(std::move(planner)));
  co_return replaced.changed;
}

}  // namespace hansa::bucket
