// The parts of a running node on which features outside this module are built. They are valid until Node::stop().
#pragma once

#include <optional>
#include <string>

#include "host/node/late_verb.h"
#include "registry/hooks.h"
#include "registry/plane/blob_plane.h"
#include "registry/service.h"

namespace hansa::node {

struct Components {
  std::string id;  // The id of this node. On a bucket it changes at each start.
  registry::BlobPlane& plane;
  registry::Hooks& hooks;
  std::optional<registry::ClusterDependencies> cluster;  // Absent without other nodes.
  LateVerb& cache_roster;                                // See extensions/cache/gateway/shared_roster.h.
};

}  // namespace hansa::node
