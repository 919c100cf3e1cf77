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

}  // namespace hansa::bucket
