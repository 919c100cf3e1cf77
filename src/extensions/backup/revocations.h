// Finds the access that was revoked between two generations. A registry that is restored from the earlier one still
// grants it, so a move ends by repeating these revocations.
//
// Thread safety: as for Destination.
#pragma once

#include <vector>

#include "extensions/backup/access/grants.h"
#include "extensions/backup/destination.h"

namespace hansa::backup {

struct Revocation {
  Grant grant;              // As the earlier generation has it.
  bool is_changed = false;  // It still exists, but with another secret, role or limit.
};

// Returns the valid grants of `earlier` that the newest generation lacks or has in another form, ordered by kind and
// id. Fails like the reads of Destination.
io::Task<Result<std::vector<Revocation>>> revocations_since(Destination& destination, Generation earlier);

}  // namespace hansa::backup
