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

// Returns true if a push may rely on the object: its record is not damaged, and the bucket does not deny having it.
// Otherwise it marks the record as damaged, so that the push replaces the object.
io::Task<Result<bool>> confirm_object(catalog::Catalog& catalog, Storage& storage, catalog::ObjectEntry entry);

// Replaces an object whose record is damaged by the copy in this node's cache. Returns false if there is no such copy.
io::Task<Result<bool>> restore_from_cache(catalog::Catalog& catalog, Storage& storage, Object damaged);

}  // namespace hansa::bucket
