#include "cluster/membership/scaling.h"

namespace hansa::cluster {

std::vector<const MemberState*> some_peers(const MemberList& members, const io::NodeId& self, std::uint64_t turn) {
  std::vector<const MemberState*> peers;
  std::size_t before_self = 0;
  for (const MemberState& member : members) {
    if (member.id < self) ++before_self;
    if (member.id != self) peers.push_back(&member);
  }
  if (peers.size() <= max_fan_out) return peers;
  const std::size_t first = (before_self + turn % peers.size() * max_fan_out) % peers.size();
  std::ranges::rotate(peers, peers.begin() + static_cast<std::ptrdiff_t>(first));
  peers.resize(max_fan_out);
  return peers;
}

}  // namespace hansa::cluster
