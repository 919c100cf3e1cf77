// Queries for the records of objects in a bucket. The rules in snapshot.h apply.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/query/snapshot.h"
#include "catalog/records/object_records.h"

namespace hansa::catalog {

struct ObjectEntry {
  std::string store;
  oci::Digest digest;
  ObjectRecord record;
  Revision mod = 0;
};

struct TrashEntry {
  std::string store;
  TrashRecord record;
  Revision mod = 0;
};

// Returns the digest's record in exactly this store.
Result<std::optional<ObjectEntry>> object_in(Snapshot& view, std::string_view store, const oci::Digest& digest);
// Returns the digest's records in all stores, including stores that are no longer configured.
Result<std::vector<ObjectEntry>> objects_of(Snapshot& view, const oci::Digest& digest);
// Returns the record to read: the one in `store` unless it is absent or damaged, otherwise an undamaged one in another
// store, otherwise a damaged one. The fallback keeps content readable after subPaths has changed. The caller must first
// check that the blob is present in the repository.
Result<std::optional<ObjectEntry>> find_object(Snapshot& view, std::string_view store, const oci::Digest& digest);

// Return at most `limit` records of all stores in key order. `after` is the key of a record, or empty.
Result<std::vector<ObjectEntry>> list_objects(Snapshot& view, std::string_view after, std::size_t limit);
Result<std::vector<TrashEntry>> list_trash(Snapshot& view, std::string_view after, std::size_t limit);

// Returns how many objects are marked as damaged although a repository shows their blob, but at most `limit`.
Result<std::uint64_t> count_damaged_objects(Snapshot& view, std::size_t limit);

// Returns the horizon. Until it is first raised, its tick and its revisions are 0.
Result<Stored<HorizonRecord>> object_horizon(Snapshot& view);

}  // namespace hansa::catalog
