// ClusterRuntime holds the components that only a cluster member has: membership, the liveness lease, the replication
// watermark, blob replication, the peer verbs and view comparison. The node owns it and calls its methods in this
// order:
//
//   open() -> register_node() -> attach_blobs() -> serve() -> run_for_pulls() -> run() ... end()
//
// A node that starts without a quorum calls register_node() and run() once there is one.
//
// Thread safety: use it on the node's executor. collect_status() and operate() may be called from any executor.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "cluster/membership/member_driver.h"
#include "cluster/membership/members.h"
#include "cluster/peer_dispatch.h"
#include "cluster/placement/placement_service.h"
#include "cluster/placement/replica_setting.h"
#include "cluster/remote/remote_blobs.h"
#include "cluster/replication/blob_replication.h"
#include "cluster/replication/replicator.h"
#include "cluster/status/blob_counter.h"
#include "cluster/status/status.h"
#include "host/node/drain_driver.h"
#include "host/node/identity.h"
#include "host/node/member_health.h"
#include "host/node/node.h"
#include "host/node/node_base.h"
#include "host/node/view_exchange.h"
#include "registry/maintenance/maintenance.h"
#include "registry/plane/replicated_disks.h"
#include "registry/service.h"

namespace hansa::node {

class ClusterRuntime {
 public:
  // All referenced objects must outlive the runtime.
  struct Parts {
    Ports& ports;
    const Options& options;
    meta::ReplicatedStore& store;
    catalog::Catalog& catalog;
    const Identity& identity;
    std::function<io::Task<Result<std::uint64_t>>()> next_watermark_number;  // See Replicator::Ports.
    std::function<bool()> files_verified;                                    // See Replicator::Ports.
    std::function<bool()> may_delete;                                        // See SurplusDropper::Ports.
    std::atomic<std::size_t>& members_known;  // Updated by the runtime. Must outlive the metadata store.
  };
  static Result<std::unique_ptr<ClusterRuntime>> open(Parts parts);

  // Registers this start as node/<id> (see MemberDriver::start).
  io::Task<Result<void>> register_node(catalog::NodeRecord record);
  void release_lease() { driver_->end(); }  // Lets register_node() be repeated after an error.
  // Creates the replication components. Blob fetches run in `scope`.
  void attach_blobs(blob::BlobStore& blobs, blob::BlobMaintenance& files, io::TaskScope& scope);
  // Reports that the local replica of a blob is corrupt. Callable from any thread.
  void note_lost(const oci::Digest& digest) {
    if (replicator_) replicator_->note_lost(digest);
  }
  // Reports that the blob store has given a receipt. Callable from any thread.
  void note_receipt(const oci::Digest& digest) {
    if (placement_) placement_->note_receipt(digest);
  }
  // Lets garbage collection and scrubs use the replicas on other members.
  void attach_maintenance(maintenance::Ports& ports, registry::BlobPlane& plane);
  cluster::ReplicationProgress repair() const;
  registry::ClusterDependencies registry_parts();
  std::unique_ptr<registry::BlobPlane> make_plane(catalog::Catalog& catalog, blob::BlobStore& blobs);
  void serve(registry::RegistryService& registry, cluster::PeerDispatch verbs);  // Adds its own to `verbs`.
  // See Node::update_rules().
  void update_rules(const std::map<std::string, std::string>& changes);
  // Starts the tasks that pulls need. They work before the node has registered.
  void run_for_pulls(io::TaskScope& scope);
  // Starts the remaining tasks. Call it after register_node() has succeeded.
  void run(io::TaskScope& scope);
  // Returns this member's part of the health model. Call it once, after serve(). See MemberHealth::Ports::on_filled.
  MemberHealth& open_health(std::function<void()> on_filled);
  // See Node::begin_shutdown().
  void begin_shutdown() { heartbeats_->begin_shutdown(); }
  // Stops serving peers and releases the liveness lease.
  void end();

  struct MemberCount {
    std::size_t all = 1;
    std::size_t alive = 1;
  };
  MemberCount count_members() const;
  struct Fetched {
    std::uint64_t blobs = 0;
    std::uint64_t bytes = 0;
  };
  Fetched fetched() const {
    return replication_ ? Fetched{.blobs = replication_->fetcher().fetched_blobs(),
                                  .bytes = replication_->fetcher().fetched_bytes()}
                        : Fetched();
  }
  const cluster::RemoteBlobs* remote_blobs() const { return remote_blobs_.get(); }  // Null until attach_blobs().
  std::uint64_t redirects() const { return redirect_selector_ ? redirect_selector_->redirects() : 0; }
  std::uint64_t view_differences() const { return exchange_ ? exchange_->differences() : 0; }
  // Returns false if this node is draining or is no longer a member. Call it after serve().
  bool wants_clients() const { return !driver_->displaced() && !drain_->draining(); }
  Result<cluster::StatusInput> collect_status();
  io::Task<Result<std::string>> operate(Operation operation);

 private:
  explicit ClusterRuntime(Parts parts) : parts_(parts), replica_setting_(parts.catalog, parts.ports.log) {}
  void attach_remote_blobs();
  std::set<std::string> down_members() const;
  catalog::AliveRecord load();
  std::optional<std::string> address_of(const io::NodeId& id) const;
  std::vector<cluster::TrafficHistory::Sample> others() const;
  Result<cluster::MemberNames> member_names();
  void add_routing_status(cluster::StatusInput& input) const;
  io::Task<Result<std::string>> may_stop(std::string id);
  io::Task<Result<std::string>> drain(std::string id);
  io::Task<Result<std::string>> undrain(std::string id);
  io::Task<Result<std::string>> forget(std::string id);

  Parts parts_;
  cluster::ReplicaSetting replica_setting_;
  std::unique_ptr<cluster::Members> members_;
  std::unique_ptr<cluster::MemberDriver> driver_;
  std::unique_ptr<cluster::BlobReplication> replication_;
  std::unique_ptr<cluster::HeartbeatMonitor> heartbeats_;
  std::unique_ptr<cluster::RemoteBlobs> remote_blobs_;
  std::unique_ptr<cluster::BlobCounter> blob_counter_;
  std::unique_ptr<cluster::Relays> relays_;
  std::unique_ptr<cluster::ClientUrlMonitor> client_urls_;
  std::unique_ptr<cluster::RedirectSelector> redirect_selector_;
  std::unique_ptr<cluster::PlacementService> placement_;
  std::unique_ptr<cluster::Replicator> replicator_;
  std::unique_ptr<ViewExchange> exchange_;
  std::unique_ptr<DrainDriver> drain_;
  std::unique_ptr<MemberHealth> health_;
  std::unique_ptr<TrafficWatch> traffic_;  // Null without Ports::traffic.
  registry::RegistryService* registry_ = nullptr;
  io::TaskScope* scope_ = nullptr;  // Null until run().
  std::string boot_;
};

}  // namespace hansa::node
