// Every commit passes this guard, whichever command, route or task has planned it.
#pragma once

#include "catalog/plan/plan.h"

namespace hansa::sites {

// A catalog::SiteGuard. At a paired site that takes no writes, it fails with refusal_of_changes() if the plan changes
// an item (items.h). At a primary it makes such a commit depend on the role, so that none applies after a switch has
// stopped the writes, and it notes purges and deleted blobs for the standbys.
Result<void> guard_changes(const catalog::Planning& planning, catalog::Plan& plan);

}  // namespace hansa::sites
