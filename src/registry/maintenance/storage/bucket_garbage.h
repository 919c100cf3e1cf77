// Finds the garbage in a bucket. These functions change nothing; BucketSweeper acts on their results.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/plan/plan_objects.h"
#include "registry/maintenance/storage/bucket_ports.h"

namespace hansa::maintenance {

inline constexpr std::size_t max_orphans_per_scan = 100'000;

// Returns the tick below which object keys are older than `lifetime` on the GC clock plus two ticks, or 0 if none is. A
// key contains the tick at which its upload began. Once that tick is below the committed *horizon*, no commit may add a
// record for the key, so an object without a record can be deleted (docs/design/bucket-gc.md).
catalog::TickNumber horizon_for(const catalog::TickRecord& clock, io::Duration lifetime);

// The garbage among one page of a store's records.
template <class Item>
struct GarbagePage {
  std::vector<Item> items;
  std::string next;  // The value of `after` for the next page, or empty after the last.
};

// Finds objects whose digest no repository references. An empty `after` selects the first page. Omits adopted objects
// until the operator has released the store.
Result<GarbagePage<catalog::ObjectId>> find_unreferenced_objects(catalog::Snapshot& view, const std::string& store,
                                                                 const std::string& after);

// Returns how long periodic cycles omit that search after one that took this many pages, but at most `limit`. It reads
// every record of the store, so a larger store is searched less often, and one with a single page in every cycle.
io::Duration pause_after_object_scan(std::size_t pages, io::Duration limit);

struct DueTrash {
  catalog::TrashEntry entry;
  bool delete_object = false;  // If false, only the record is left to remove.
};
struct TrashRules {
  catalog::SweepAge age;            // How long an object stays in the trash.
  catalog::TickNumber horizon = 0;  // The record of a deleted object is due if its tick is below this.
};
Result<GarbagePage<DueTrash>> find_due_trash(catalog::Snapshot& view, const BucketPorts& buckets,
                                             const std::string& store, const TrashRules& rules,
                                             const std::string& after);

// The objects and multipart uploads in Hansa's directory that no record names.
struct Orphans {
  std::vector<std::string> keys;
  std::vector<object_store::MultipartUpload> uploads;
  bool more = false;  // The scan ended at max_orphans_per_scan.
};
// Lists the store for orphans whose tick is below `horizon`. Ignores every key that is not of the form of an object
// key.
io::Task<Result<Orphans>> find_orphans(catalog::Catalog& catalog, const BucketPorts& buckets, std::string store,
                                       catalog::TickNumber horizon);
// Removes those from `keys` that a record of any store names.
io::Task<Result<void>> drop_named_keys(catalog::Catalog& catalog, std::vector<std::string>& keys);

}  // namespace hansa::maintenance
