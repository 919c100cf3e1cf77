#include "registry/maintenance/storage/bucket_garbage.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "bucket/object.h"
#include "catalog/plan/plan_adoption.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t record_page = 1000;  // Records that one read transaction examines, so that it stays short (T7).
constexpr io::Duration pause_per_record_page = std::chrono::seconds(20);

std::string trash_key_of(const catalog::TrashEntry& entry) {
  return catalog::keys::trash(entry.store, entry.record.object.key);
}

Result<bool> is_released(catalog::Snapshot& view, const std::string& store) {
  HANSA_TRY(const auto state, catalog::adoption_state(view, store));
  return state == catalog::AdoptionState::released;
}

// Unlike Hansa's own keys, an adopted key can be named again, and by several stores that overlap in one bucket.
Result<bool> is_still_named(catalog::Snapshot& view, const BucketPorts& buckets, const catalog::TrashEntry& trashed) {
  const std::string location = buckets.stores.at(trashed.store)->location(trashed.record.object.key);
  HANSA_TRY(const auto entries, catalog::objects_of(view, trashed.record.digest));
  return std::ranges::any_of(entries, [&](const catalog::ObjectEntry& entry) {
    const auto store = buckets.stores.find(entry.store);
    if (store == buckets.stores.end()) return entry.record.object.adopted;
    return store->second->location(entry.record.object.key) == location;
  });
}

// The hashes of the keys that records name. A collision only keeps an orphan. The set covers all stores, because two
// stores may share a directory, and a route may have been renamed.
class NamedKeys {
 public:
  // Reads the trash last, so that it does not miss a key that moves there in the meantime.
  io::Task<Result<void>> load(catalog::Catalog& catalog) {
    auto objects = [this, &catalog, after = std::string()]() mutable { return load_objects(catalog, after); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::metadata, std::move(objects)));
    auto trash = [this, &catalog, after = std::string()]() mutable { return load_trash(catalog, after); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::metadata, std::move(trash)));
    auto sort = [this] { std::ranges::sort(hashes_); };
    co_await io::blocking(io::Pool::maintenance, std::move(sort));
    co_return {};
  }
  bool contains(std::string_view key) const {
    return std::ranges::binary_search(hashes_, hash_of(bucket::content_key(key)));
  }

 private:
  static std::size_t hash_of(std::string_view key) { return std::hash<std::string_view>()(key); }

  Result<bool> load_objects(catalog::Catalog& catalog, std::string& after) {
    HANSA_TRY(const auto entries, catalog.read(catalog::list_objects, after, record_page));
    for (const catalog::ObjectEntry& entry : entries) hashes_.push_back(hash_of(entry.record.object.key));
    if (!entries.empty()) after = catalog::keys::object(entries.back().store, entries.back().digest);
    return entries.empty();
  }
  Result<bool> load_trash(catalog::Catalog& catalog, std::string& after) {
    HANSA_TRY(const auto entries, catalog.read(catalog::list_trash, after, record_page));
    for (const catalog::TrashEntry& entry : entries) hashes_.push_back(hash_of(entry.record.object.key));
    if (!entries.empty()) after = trash_key_of(entries.back());
    return entries.empty();
  }

  std::vector<std::size_t> hashes_;
};

}  // namespace

// A key's tick had not ended when its upload began, and the uploader's view may have been one tick behind.
catalog::TickNumber horizon_for(const catalog::TickRecord& clock, io::Duration lifetime) {
  catalog::TickNumber horizon = 0;
  for (const catalog::TickEntry& tick : clock.past) {
    if (std::chrono::milliseconds(clock.measured_ms - tick.measured_ms) >= lifetime) horizon = tick.number - 1;
  }
  return horizon;
}

Result<GarbagePage<catalog::ObjectId>> find_unreferenced_objects(catalog::Snapshot& view, const std::string& store,
                                                                 const std::string& after) {
  HANSA_TRY(const bool released, is_released(view, store));
  const std::string from = after.empty() ? catalog::keys::in_store(catalog::keys::objects, store) : after;
  HANSA_TRY(const auto entries, catalog::list_objects(view, from, record_page));
  GarbagePage<catalog::ObjectId> page;
  for (const catalog::ObjectEntry& entry : entries) {
    if (entry.store != store) return page;
    if (entry.record.object.adopted && !released) continue;
    HANSA_TRY(const bool referenced, view.is_referenced(entry.digest));
    if (!referenced) page.items.push_back({store, entry.digest, entry.record.object.key});
  }
  if (entries.size() == record_page) page.next = catalog::keys::object(store, entries.back().digest);
  return page;
}

io::Duration pause_after_object_scan(std::size_t pages, io::Duration limit) {
  if (pages <= 1) return {};
  return std::min<io::Duration>(static_cast<std::int64_t>(pages) * pause_per_record_page, limit);
}

Result<GarbagePage<DueTrash>> find_due_trash(catalog::Snapshot& view, const BucketPorts& buckets,
                                             const std::string& store, const TrashRules& rules,
                                             const std::string& after) {
  HANSA_TRY(const bool released, is_released(view, store));
  const std::string from = after.empty() ? catalog::keys::in_store(catalog::keys::trashed, store) : after;
  HANSA_TRY(const auto entries, catalog::list_trash(view, from, record_page));
  GarbagePage<DueTrash> page;
  for (const catalog::TrashEntry& entry : entries) {
    if (entry.store != store) return page;
    const catalog::BucketObject& object = entry.record.object;
    if (entry.record.deleted) {
      if (object.tick < rules.horizon) page.items.push_back({entry, false});
      continue;
    }
    HANSA_TRY(const std::uint64_t ticks, view.age(entry.mod));
    HANSA_TRY(const std::int64_t measured_ms, view.measured_age(entry.mod));
    if (ticks < rules.age.ticks || measured_ms < rules.age.measured_ms || (object.adopted && !released)) continue;
    bool named = false;
    if (object.adopted) {
      HANSA_TRY(named, is_still_named(view, buckets, entry));
    }
    page.items.push_back({entry, !named});
  }
  if (entries.size() == record_page) page.next = trash_key_of(entries.back());
  return page;
}

io::Task<Result<Orphans>> find_orphans(catalog::Catalog& catalog, const BucketPorts& buckets, std::string store,
                                       catalog::TickNumber horizon) {
  object_store::ObjectStore& objects = *buckets.stores.at(store);
  const std::string prefix = bucket::objects_prefix(buckets.cluster_id);
  const auto is_expired = [&prefix, horizon](const std::string& key) {
    const auto tick = bucket::tick_of_key(key);
    return key.starts_with(prefix) && tick && *tick < horizon;
  };
  NamedKeys named;
  HANSA_CO_RETURN_IF_ERROR(co_await named.load(catalog));
  Orphans orphans;
  std::string token;
  do {
    HANSA_CO_TRY(auto page, co_await objects.list(prefix, token));
    for (object_store::ObjectInfo& object : page.items) {
      if (is_expired(object.key) && !named.contains(object.key)) orphans.keys.push_back(std::move(object.key));
    }
    token = std::move(page.next);
  } while (!token.empty() && orphans.keys.size() < max_orphans_per_scan);
  orphans.more = !std::exchange(token, {}).empty();
  do {
    HANSA_CO_TRY(auto page, co_await objects.list_uploads(prefix, token));
    for (object_store::MultipartUpload& upload : page.items) {
      if (is_expired(upload.key) && !named.contains(upload.key)) orphans.uploads.push_back(std::move(upload));
    }
    token = std::move(page.next);
  } while (!token.empty() && orphans.uploads.size() < max_orphans_per_scan);
  orphans.more = orphans.more || !token.empty();
  co_return orphans;
}

io::Task<Result<void>> drop_named_keys(catalog::Catalog& catalog, std::vector<std::string>& keys) {
  NamedKeys named;
  HANSA_CO_RETURN_IF_ERROR(co_await named.load(catalog));
  std::erase_if(keys, [&named](const std::string& key) { return named.contains(key); });
  co_return {};
}

}  // namespace hansa::maintenance
