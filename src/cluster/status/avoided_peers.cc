#include "cluster/status/avoided_peers.h"

#include <algorithm>
#include <utility>

namespace hansa::cluster {

std::vector<answers::AvoidedPeer> describe_avoidances(const std::map<std::string, io::Avoidances>& by_node) {
  std::map<std::pair<std::string, io::PeerCause>, std::vector<std::string>> nodes;
  for (const auto& [node, avoidances] : by_node) {
    for (const auto& [peer, causes] : avoidances) {
      for (const io::PeerCauseKind& kind : io::peer_cause_kinds()) {
        if (std::ranges::count(causes, kind.name) > 0) nodes[{peer, kind.cause}].push_back(node);
      }
    }
  }
  std::vector<answers::AvoidedPeer> entries;
  for (auto& [key, by] : nodes) {
    const io::PeerCauseKind& kind = io::kind_of(key.second);
    entries.push_back({.peer = key.first,
                       .cause = std::string(kind.name),
                       .reason = std::string(kind.reason),
                       .work = std::string(io::to_string(kind.work)),
                       .by = std::move(by)});
  }
  return entries;
}

}  // namespace hansa::cluster
