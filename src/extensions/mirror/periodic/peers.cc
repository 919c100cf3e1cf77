#include "extensions/mirror/periodic/periodic.h"

namespace hansa::mirror::periodic {

Peers responsive_peers(registry::ClusterDependencies cluster) {
  return [cluster] {
    std::vector<std::string> ids;
    for (const auto& member : cluster.members.members()) {
      if (member.id == cluster.members.self() || cluster.heartbeats.leaving(member.id)) continue;
      if (cluster.heartbeats.fresh(member.id) && !cluster.members.avoids(member.id)) ids.push_back(member.id.value());
    }
    return ids;
  };
}

}  // namespace hansa::mirror::periodic
