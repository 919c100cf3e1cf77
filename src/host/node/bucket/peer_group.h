// PeerGroup has the components with which a stateless node works with the others: its registration, heartbeats, the
// peer verbs, the choice of the commit log's writer and the comparison of views. The node calls its methods in this
// order:
//
//   open() -> serve() -> register_node() and run(), in any order ... stop_serving() -> close the scope -> destroy it
//
// Thread safety: use it on the node's executor. The const methods, begin_shutdown() and forget() may be called from
// any executor.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bucket/storage.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "cluster/membership/members.h"
#include "cluster/membership/stateless_member.h"
#include "cluster/peer_dispatch.h"
#include "cluster/status/health.h"
#include "cluster/status/health_monitor.h"
#include "host/node/bucket/view_seed.h"
#include "host/node/node.h"
#include "host/node/node_base.h"
#include "host/node/view_exchange.h"
#include "registry/service.h"

namespace hansa::node {

class PeerGroup {
 public:
  // All referenced objects must outlive the group.
  struct Parts {
    const Ports& ports;
    const Options& options;
    meta::ReplicatedStore& store;
    meta::log::Store* log_store;  // The same store, or null if the metadata is in etcd.
    catalog::Catalog& catalog;
    std::atomic<std::size_t>& members_known;  // Updated by the group.
    std::string stored_secret;                // catalog::BucketClusterRecord::secret
  };
  static Result<std::unique_ptr<PeerGroup>> open(Parts parts, catalog::NodeRecord record);

  registry::ClusterDependencies registry_parts() const {
    return {.peers = *parts_.ports.peers, .members = *members_, .heartbeats = heartbeats_};
  }
  void serve(registry::RegistryService& registry, cluster::PeerDispatch verbs);  // Serves the peer verbs.
  // Returns the members that the view names, whether they respond or not, for meta::log::Store::join().
  meta::log::Peers known_members() const;
  bucket::Peers cache_peers() const;  // The result is valid for as long as the group.
  // Registers the node, and keeps it registered with tasks in `scope`. It can be repeated after an error.
  io::Task<Result<void>> register_node(io::TaskScope& scope);
  void run(io::TaskScope& scope);  // Starts the heartbeats and the other background tasks.
  // See Node::begin_shutdown().
  void begin_shutdown() { heartbeats_.begin_shutdown(); }
  // Refuses further peer requests, and lets the commit log write without peers.
  void stop_serving();
  // See Node::update_rules().
  void update_rules(const std::map<std::string, std::string>& changes) { member_.update_settings(changes); }
  // Waits for the peer requests that are still running after stop_serving(), even if the task is cancelled.
  io::Task<void> await_requests();

  bool wants_clients() const { return !member_.refused(); }
  cluster::HealthMonitor::Peers health_ports() { return {.members = members_.get(), .heartbeats = &heartbeats_}; }
  void add_status(Status& status) const;
  // Adds what heartbeats have shown about the members.
  void add_status(cluster::StatusInput& input) const;
  // Removes the registration of a member that does not respond.
  io::Task<Result<std::string>> forget(std::string id);

 private:
  class RunningRequests;
  PeerGroup(Parts parts, std::unique_ptr<cluster::Members> members, catalog::NodeRecord record);
  cluster::MemberLoad sample_load() const;
  std::vector<io::NodeId> ranked_writers() const;
  std::optional<std::string> address_of(const io::NodeId& id) const;
  std::vector<cluster::TrafficHistory::Sample> traffic_of_others() const;
  bool is_up(const io::NodeId& id) const;
  io::Task<Result<void>> publish_contacts();

  const Parts parts_;
  const std::unique_ptr<cluster::Members> members_;
  cluster::HeartbeatMonitor heartbeats_;
  cluster::StatelessMember member_;
  ViewExchange exchange_;
  std::unique_ptr<TrafficWatch> traffic_;  // Null without Ports::traffic.
  const std::shared_ptr<RunningRequests> requests_;
  registry::RegistryService* registry_ = nullptr;
  Contacts published_;  // What this node has written since it has had the lowest id.
};

}  // namespace hansa::node
