// Creates the Registry implementation, for any deployment.
//
// The implementation is a facade over ManifestService, BlobService, ListService and UploadRouter, which serve the
// requests. service.cc shows how they are connected. Three independent choices describe a deployment:
// - The BlobPlane says where the data is (plane/).
// - RegistryOptions::max_staleness is set if the metadata store is remote and can therefore be unreachable.
// - ClusterDependencies are given if there are other nodes, which may own an upload session or resolve a manifest.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/io/random.h"
#include "base/key_ring.h"
#include "base/log.h"
#include "base/per_client_quota.h"
#include "catalog/catalog.h"
#include "catalog/recent_pulls.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"
#include "registry/plane/blob_plane.h"
#include "registry/registry.h"
#include "registry/upload_space.h"

namespace hansa::registry {

class Hooks;

// The components with which a registry reaches the other nodes. They must outlive the registry.
struct ClusterDependencies {
  io::PeerNetwork& peers;
  const cluster::Membership& members;  // The id of this node may contain only [A-Za-z0-9_-].
  const cluster::HeartbeatMonitor& heartbeats;
};

inline constexpr std::uint64_t max_upload_idle_ticks = 10;

// Returns the idle timeout of an upload in GC ticks of length `tick`: two hours, clamped to 2..10 ticks. Otherwise a
// long gcDelay would let abandoned uploads exhaust a client's quota.
std::uint64_t upload_idle_ticks_for(io::Duration tick);

// In the limits below, a client is a user or, for anonymous requests, an address.
struct RegistryOptions {
  // The key for the MACs in upload ids and redirect tickets. It must survive restarts and be equal on all members.
  KeyRing secret;
  std::size_t max_uploads = default_uploads;                                   // Open upload sessions.
  std::size_t max_uploads_per_client = default_client_quota(default_uploads);  // 0 means no limit.
  std::uint64_t upload_idle_ticks = max_upload_idle_ticks;
  std::uint64_t max_upload_bytes = 0;                   // Total size of all open sessions. 0 means no limit.
  std::uint64_t max_upload_bytes_per_client = 0;        // 0 means no limit.
  std::size_t manifest_cache = default_manifest_cache;  // Bytes of manifest bodies to cache in memory.
  // How long after its last successful barrier the node may still serve stale reads (P6). Leave it unset if the
  // metadata store is local.
  std::optional<io::Duration> max_staleness = std::nullopt;
  // The most GC ticks that can begin during one read lease. With catalog::renew_age or more, a HEAD that tells a client
  // to skip an upload always passes a barrier.
  std::uint64_t ticks_per_lease = catalog::renew_age;
  catalog::PullCounter* pulls = nullptr;         // Counts manifest pulls. May be null.
  catalog::RecentPulls* recent_pulls = nullptr;  // Receives the pulls by digest. May be null.
  const Hooks* hooks = nullptr;                  // See hooks.h. May be null.
};

// A Registry with the additional operations that the node needs for maintenance, metrics and peer requests.
class RegistryService : public Registry {
 public:
  // Discards idle upload sessions and returns their number.
  virtual io::Task<Result<std::size_t>> expire_uploads() = 0;
  // Records in which repositories bytes or blobs have arrived. Call it once per GC tick, from one task.
  virtual io::Task<Result<void>> commit_running_pushes() = 0;
  // Discards abandoned uploads early if `disk_is_short`, or if an upload has lately been refused for lack of space.
  // Call it before the first request and then every few seconds, from one task. It needs no commit.
  virtual io::Task<Result<void>> reclaim_uploads(bool disk_is_short) = 0;
  // Waits until no session is open, for at most `limit`. A node whose sessions end with its process calls this before
  // it stops serving requests. Returns at once on the other planes.
  virtual io::Task<void> await_uploads(io::Duration limit) = 0;
  // Makes the open sessions resumable after a restart, or discards them if the plane cannot do that. Call it at
  // shutdown, when no request is in progress and the plane still works.
  virtual io::Task<Result<void>> close_uploads() = 0;
  // Moves the idle sessions to other members, and returns the ids of those that remain. Requires ReplicatedDisks.
  virtual io::Task<std::set<std::string>> hand_over_uploads() = 0;
  virtual std::size_t open_uploads() const = 0;
  virtual UploadBytes upload_bytes() const = 0;
  virtual UploadRefusals refused_uploads() const = 0;
  // Returns how many reads have used the local view without a quorum since the process started (P6).
  virtual std::uint64_t stale_answers() const = 0;
  // Registers the handlers of the peer verbs manifest.find and upload.*. Requires a cluster.
  virtual void serve(cluster::PeerDispatch& dispatch) = 0;
};

// Creates a registry. ReplicatedDisks requires `cluster`. The referenced objects must outlive the registry.
std::unique_ptr<RegistryService> make_registry(catalog::Catalog& catalog, BlobPlane& plane, io::Random& random,
                                               Logger& log, RegistryOptions options,
                                               std::optional<ClusterDependencies> cluster = std::nullopt);

}  // namespace hansa::registry
