// Connects the objects of this module with their records in the catalog.
#pragma once

#include "bucket/object.h"
#include "bucket/storage.h"
#include "catalog/catalog.h"
#include "catalog/query/objects.h"

namespace hansa::bucket {

Object object_of(const catalog::ObjectEntry& entry);
// Returns the catalog's description of a new object. REQUIRES: Storage created the object, so its key has a GC tick.
catalog::BucketObject record_of(const Object& object);

// Returns the handler for StoragePorts::on_damage. The catalog must outlive it.
DamageHandler damage_handler(catalog::Catalog& catalog);

}  // namespace hansa::bucket
