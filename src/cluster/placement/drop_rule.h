// The rule for dropping a replica that lies outside its blob's placement. docs/design/placement.md explains why it is
// safe. The functions are pure.
#pragma once

#include <string_view>
#include <vector>

#include "catalog/placement/placement.h"
#include "cluster/membership/membership.h"

namespace hansa::cluster {

// Returns true if member `self` need not keep its replica of the blob once the placement has confirmed theirs. A node
// outside the layout has no surplus, because it is about to join or to leave.
bool is_surplus(const catalog::Placement& placement, std::string_view self, const oci::Digest& digest);

// Returns true if `self` may drop its replica. Each of the R members of the blob's placement must be active and must
// have confirmed it under this layout (replica_confirmer.h), for its registered disk. No confirmation may be older than
// `tick`, which is at least the tick of the newest receipt that `self` has given for the blob (H1).
bool may_drop(const catalog::Placement& placement, const MemberList& members, std::string_view self,
              const oci::Digest& digest, const std::vector<catalog::ReplicaReceipt>& confirmations,
              catalog::TickNumber tick);

}  // namespace hansa::cluster
