// What extensions see of a running node, and how they add a part to it.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/assert.h"
#include "catalog/recent_pulls.h"
#include "cluster/peer_dispatch.h"
#include "host/node/node.h"
#include "registry/hooks.h"
#include "registry/maintenance/stats/counters.h"
#include "registry/service.h"

namespace hansa::registry {
class EvictedFiles;
class SpaceRequests;
}  // namespace hansa::registry

namespace hansa::node {

// Part is what an extension runs inside a node, because it answers peers or depends on the order of the node's start.
// The node creates its parts (Options::parts) on its executor, once the registry exists and before it serves a peer.
// The methods are called in the order of their declaration. The last three are called on the parts in reverse order,
// also if the start has failed.
class Part {
 public:
  virtual ~Part() = default;
  virtual void serve(cluster::PeerDispatch& /*dispatch*/) {}  // Adds its peer verbs. Not called without peers.
  // An error ends the node's start. On a bucket, the node has registered, and garbage collection has not begun.
  virtual io::Task<Result<void>> start() { co_return {}; }
  virtual io::Task<void> stop() { co_return; }   // Ends its tasks.
  virtual void release() {}                      // Releases leases. Runs on a pool thread while the stores are open.
  virtual io::Task<void> close() { co_return; }  // The stores are closed, and the last commit is in the view.
};

// These are valid until Node::stop().
struct Components {
  std::string id;  // The id of this node. On a bucket it changes at each start.
  const Ports& ports;
  const Options& options;
  std::string
      lasting_secret;  // Identifies the registry and signs nothing, so it outlasts a rotation of Node::secret().
  registry::BlobPlane& plane;
  registry::Hooks& hooks;
  const registry::RegistryService& service;
  maintenance::Counters& pulls;
  catalog::RecentPulls& recent_pulls;
  std::optional<registry::ClusterDependencies> cluster;  // Absent without other nodes.
  const std::vector<std::unique_ptr<Part>>& parts;
  maintenance::Options maintenance;
  registry::SpaceRequests* space = nullptr;  // Null on a bucket, like the next one.
  registry::EvictedFiles* evicted_files = nullptr;
};

// REQUIRES: the node has a part of type T.
template <class T>
T& part_of(Node& node) {
  const auto& parts = node.components().parts;
  const auto found =
      std::ranges::find_if(parts, [](const auto& part) { return dynamic_cast<T*>(part.get()) != nullptr; });
  HANSA_ASSERT(found != parts.end(), "the node was started without this part");
  return static_cast<T&>(**found);
}

}  // namespace hansa::node
