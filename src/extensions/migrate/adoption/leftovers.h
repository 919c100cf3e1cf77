// Deletes what zot has left in a store and Hansa does not need. See remove_originals() in adoption.h.
#pragma once

#include "extensions/migrate/adoption/bucket_layouts.h"

namespace hansa::adoption {

// Adds what it deleted and kept to `outcome`. REQUIRES: the operator has released the store, which allows Hansa to
// delete zot's objects, and the view is at least as new as that release. From then on, no record can begin to name one
// of zot's keys.
io::Task<Result<void>> delete_leftovers(const StoreWork& work, Outcome& outcome);

}  // namespace hansa::adoption
