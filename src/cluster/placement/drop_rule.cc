#include "cluster/placement/drop_rule.h"

#include <algorithm>
#include <string>

#include "base/mutant.h"

namespace hansa::cluster {

bool is_surplus(const catalog::Placement& placement, std::string_view self, const oci::Digest& digest) {
  return placement.is_partial() && catalog::lists_member(placement.layout().members, self) &&
         !placement.assigns(self, digest);
}

bool may_drop(const catalog::Placement& placement, const MemberList& members, std::string_view self,
              const oci::Digest& digest, const std::vector<catalog::ReplicaReceipt>& confirmations,
              catalog::TickNumber tick) {
  if (!is_surplus(placement, self, digest)) return false;
  const auto has_confirmed = [&](const std::string& id) {
    const MemberState* member = members.find(io::NodeId(id));
    if (member == nullptr || member->record.state != catalog::NodeState::active) return false;
    return std::ranges::any_of(confirmations, [&](const catalog::ReplicaReceipt& receipt) {
      return receipt.node == id && receipt.disk == member->record.disk && receipt.tick >= tick;
    });
  };
  const auto confirmed = static_cast<std::uint64_t>(std::ranges::count_if(placement.members_of(digest), has_confirmed));
  return confirmed >= (mutant(Mutant::replica_dropped_early) ? 1 : placement.layout().replicas);
}

}  // namespace hansa::cluster
