// Turns an entry into the records that logins and requests read, with their indexes and counters.
#pragma once

#include "extensions/sites/state/edit.h"

namespace hansa::sites {

// Writes the effective value of `entry`, which replaces `former` or is the same. It keeps what is local, such
// as a local disable. Fails like AccessEdit, and with ErrorCode::wrong_state if a new namespace would give its members
// the content of an earlier one of that name, or repositories of this site without a confirmation.
Result<void> write_local_records(AccessEdit& edit, const Entry& former, const Entry& entry);

}  // namespace hansa::sites
