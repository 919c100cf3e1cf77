// The buckets of a node, as maintenance sees them.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "base/io/task.h"
#include "base/result.h"
#include "bucket/object.h"
#include "catalog/catalog.h"
#include "catalog/query/objects.h"
#include "store/object_store/object_store.h"

namespace hansa::maintenance {

struct BucketPorts {
  std::string cluster_id;
  std::map<std::string, object_store::ObjectStore*> stores;  // By name: "default" and the subPaths routes.
  // Fails if the metadata has gone back to an earlier state (meta::log::Store::verify()). Called before every group of
  // deletes. It may be null if the metadata store raises an alarm by itself in that case.
  std::function<io::Task<Result<void>>()> verify_metadata = nullptr;
  // Optional. See bucket::restore_from_cache().
  std::function<io::Task<Result<bool>>(bucket::Object)> restore_from_cache = nullptr;
};

// Reads the body of a manifest from any store that has it. Fails with ErrorCode::corrupt if none has it intact.
io::Task<Result<std::string>> read_manifest_object(catalog::Catalog& catalog, const BucketPorts& buckets,
                                                   oci::Digest digest);

}  // namespace hansa::maintenance
