// Decides whether a push may delete the object that it uploaded to a bucket.
#pragma once

#include <cstdint>

#include "catalog/catalog.h"

namespace hansa::catalog {

enum class ObjectUse : std::uint8_t {
  used,     // A record names the object. Only the sweeper may delete it.
  unused,   // No record names the object, or ever will. The caller should delete it.
  unknown,  // A commit may still name the object. The caller must leave it to the sweeper.
};

// Returns what became of `source.uploaded`, given the result of the Catalog::submit() that passed `source` to
// plan_link() or plan_put_manifest(). After `unknown`, the object may be submitted again but must never be deleted,
// whatever a later call returns. Reads a snapshot and makes no request. REQUIRES: `source.uploaded` is set.
ObjectUse object_use(Catalog& catalog, const Result<Submitted>& outcome, const oci::Digest& digest,
                     const ObjectSource& source);

}  // namespace hansa::catalog
