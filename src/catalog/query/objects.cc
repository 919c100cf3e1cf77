#include "catalog/query/objects.h"

#include <algorithm>
#include <utility>

namespace hansa::catalog {
namespace {

Result<ObjectEntry> object_entry(const meta::KeyValue& stored) {
  HANSA_TRY(StoreKey parts, split_store_key(stored.key));
  HANSA_TRY(const oci::Digest digest, oci::Digest::parse(parts.rest));
  HANSA_TRY(ObjectRecord record, decode<ObjectRecord>(stored.value));
  return ObjectEntry{std::move(parts.store), digest, std::move(record), stored.mod};
}

}  // namespace

Result<std::optional<ObjectEntry>> object_in(Snapshot& view, std::string_view store, const oci::Digest& digest) {
  HANSA_TRY(const auto stored, view.get(keys::object(store, digest)));
  if (stored == nullptr) return std::optional<ObjectEntry>();
  HANSA_TRY(ObjectEntry entry, object_entry(*stored));
  return std::optional(std::move(entry));
}

Result<std::vector<ObjectEntry>> objects_of(Snapshot& view, const oci::Digest& digest) {
  std::vector<ObjectEntry> entries;
  for (std::string after;;) {
    HANSA_TRY(const auto first, view.range(keys::objects, after, 1));
    if (first.empty()) return entries;
    HANSA_TRY(const StoreKey parts, split_store_key(first.front().key));
    HANSA_TRY(auto entry, object_in(view, parts.store, digest));
    if (entry) entries.push_back(*std::move(entry));
    // '~' sorts after every digest, so the next range begins in the next store.
    after = std::max(keys::in_store(keys::objects, parts.store) + '~', first.front().key);
  }
}

Result<std::optional<ObjectEntry>> find_object(Snapshot& view, std::string_view store, const oci::Digest& digest) {
  HANSA_TRY(auto best, object_in(view, store, digest));
  if (best && !best->record.damaged) return best;
  HANSA_TRY(auto entries, objects_of(view, digest));
  for (ObjectEntry& entry : entries) {
    if (!best || (best->record.damaged && !entry.record.damaged)) best = std::move(entry);
  }
  return best;
}

Result<std::vector<ObjectEntry>> list_objects(Snapshot& view, std::string_view after, std::size_t limit) {
  HANSA_TRY(const auto rows, view.range(keys::objects, after, limit));
  std::vector<ObjectEntry> entries;
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(ObjectEntry entry, object_entry(row));
    entries.push_back(std::move(entry));
  }
  return entries;
}

Result<std::vector<TrashEntry>> list_trash(Snapshot& view, std::string_view after, std::size_t limit) {
  HANSA_TRY(const auto rows, view.range(keys::trashed, after, limit));
  std::vector<TrashEntry> entries;
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(StoreKey parts, split_store_key(row.key));
    HANSA_TRY(TrashRecord record, decode<TrashRecord>(row.value));
    entries.push_back({std::move(parts.store), std::move(record), row.mod});
  }
  return entries;
}

Result<std::uint64_t> count_damaged_objects(Snapshot& view, std::size_t limit) {
  HANSA_TRY(const auto rows, view.range(key_name::damaged_object, "", limit));
  if (rows.size() == limit) return limit;  // Later markers may be those of visible blobs.
  std::uint64_t count = 0;
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(const StoreKey parts, split_store_key(row.key));
    HANSA_TRY(const oci::Digest digest, oci::Digest::parse(parts.rest));
    HANSA_TRY(const bool visible, view.is_visible(digest));
    if (visible) ++count;
  }
  return count;
}

Result<Stored<HorizonRecord>> object_horizon(Snapshot& view) {
  return find_or_default<HorizonRecord>(view, keys::horizon);
}

}  // namespace hansa::catalog
