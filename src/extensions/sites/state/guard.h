// Every commit passes this guard, whichever command, route or task has planned it.
#pragma once

#include "catalog/mode.h"
#include "catalog/plan/plan.h"

namespace hansa::sites {

// A catalog::ModeSource::RoleReader.
Result<catalog::Mode> read_role(catalog::Snapshot& view);

// A catalog::SiteGuard. At a paired site that takes no writes, it calls catalog::refuse_plan() if the plan changes
// an item (items.h). At a primary it makes such a commit depend on the role, so that none applies after a switch has
// stopped the writes, and it notes purges and deleted blobs for the standbys. An unpaired site notes only purges.
Result<void> guard_changes(const catalog::Planning& planning, const catalog::ModeSource& source, catalog::Plan& plan);

}  // namespace hansa::sites
