// Creates the Registry implementation for a single node or for a member of a cluster.
//
// The implementation is a facade over ManifestService, BlobService, ListService and UploadRouter, which serve the
// requests. service.cc shows how they are connected.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/log.h"
#include "base/per_client_quota.h"
#include "blob/store.h"
#include "catalog/catalog.h"
#include "catalog/pull_counter.h"
#include "catalog/recent_pulls.h"
#include "cluster/replication/blob_replication.h"
#include "cluster/replication/relay.h"
#include "cluster/routing/redirect_selector.h"
#include "io/random.h"
#include "registry/registry.h"

namespace hansa::registry {

// The components that a registry needs in order to run as a member of a cluster. They must outlive the registry.
struct ClusterDependencies {
  cluster::BlobReplication& replication;
  cluster::Relays& relays;
  io::PeerNetwork& peers;
  const cluster::Membership& members;
  const cluster::HeartbeatMonitor& heartbeats;
  cluster::RedirectSelector& redirects;
  std::string node;  // The id of this node.
};

inline constexpr std::uint64_t max_upload_idle_ticks = 10;

// Returns the idle timeout of an upload in GC ticks of length `tick`: two hours, clamped to 2..10 ticks. Otherwise a
// long gcDelay would let abandoned uploads exhaust a client's quota.
std::uint64_t upload_idle_ticks_for(io::Duration tick);

// In the limits below, a client is a user or, for anonymous requests, an address.
struct RegistryOptions {
  // The key for the MACs in upload ids and redirect tickets. It must survive restarts and be equal on all members.
  std::string secret;
  std::size_t max_uploads = default_uploads;                                   // Open upload sessions.
  std::size_t max_uploads_per_client = default_client_quota(default_uploads);  // 0 means no limit.
  std::uint64_t upload_idle_ticks = max_upload_idle_ticks;
  std::uint64_t max_upload_bytes = 0;                   // Total size of all open sessions. 0 means no limit.
  std::uint64_t max_upload_bytes_per_client = 0;        // 0 means no limit.
  std::size_t manifest_cache = default_manifest_cache;  // Bytes of manifest bodies to cache in memory.
  // How long after its last successful barrier a member without a quorum may still serve stale reads (P6).
  io::Duration max_staleness = std::chrono::hours(1);
  catalog::PullCounter* pulls = nullptr;         // Counts manifest pulls. May be null.
  catalog::RecentPulls* recent_pulls = nullptr;  // Receives the pulls by digest. May be null.
};

// A Registry with the additional operations that the node needs for maintenance, metrics and peer requests.
class RegistryService : public Registry {
 public:
  // Discards idle upload sessions and returns their number.
  virtual io::Task<Result<std::size_t>> expire_uploads() = 0;
  // Makes the open sessions resumable after a restart. Call it at shutdown, when no request is in progress.
  virtual io::Task<Result<void>> persist_uploads() = 0;
  // Moves the idle sessions to other members, and returns the ids of those that remain. Requires a cluster.
  virtual io::Task<std::set<std::string>> hand_over_uploads() = 0;
  virtual std::size_t open_uploads() const = 0;
  virtual UploadRefusals refused_uploads() const = 0;
  // Returns how many reads have used the local view without a quorum since the process started (P6).
  virtual std::uint64_t stale_answers() const = 0;
  // Registers the handlers of the peer verbs manifest.find and upload.*. Requires a cluster.
  virtual void serve(cluster::PeerDispatch& dispatch) = 0;
};

// Creates a registry. Omit `cluster` on a single node. The referenced objects must outlive the registry.
std::unique_ptr<RegistryService> make_registry(catalog::Catalog& catalog, blob::BlobStore& blobs, io::Random& random,
                                               Logger& log, RegistryOptions options,
                                               std::optional<ClusterDependencies> cluster = std::nullopt);

}  // namespace hansa::registry
