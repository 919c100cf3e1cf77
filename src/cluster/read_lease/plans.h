// The commits that change the record of a reader (docs/design/commit-table.md). Private to this module.
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "cluster/read_lease/ledger.h"

namespace hansa::read_lease {

std::string reader_key(const std::string& boot);

// Registers the process `boot` of `node`. The plan is empty if it has a record.
Result<catalog::Plan> plan_enroll(const catalog::Planning& planning, const std::string& boot, const std::string& node,
                                  io::Duration span);
// Ends the renewals of a reader. The plan is empty if this registration is revoked or gone.
Result<catalog::Plan> plan_revoke(const catalog::Planning& planning, const Reader& reader);
// Deletes the record. The plan is empty if this registration is gone. REQUIRES: the reader has no lease and takes none.
Result<catalog::Plan> plan_remove(const catalog::Planning& planning, const Reader& reader);

// Submits one of the two plans above. Returns true if it changed the record.
io::Task<Result<bool>> submit_for(catalog::Catalog& catalog, Reader reader, decltype(&plan_remove) plan);

}  // namespace hansa::read_lease
