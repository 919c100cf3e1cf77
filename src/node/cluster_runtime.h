// ClusterRuntime: what makes a node a member: who the others are, this node's sign of life and mark, copies of blobs on
// other members, the verbs that it serves to them, and the care for its view. Owned by the node, in whose order of
// start and stop it takes part:
//
//   open() -> register_node() -> join_blobs() -> serve() -> run() ... end()
//
// Thread rule: the node's executor; status() and operation() from any executor.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cluster/replication/copies.h"
#include "cluster/replication/replicator.h"
#include "cluster/membership/member_driver.h"
#include "cluster/membership/members.h"
#include "cluster/status/status.h"
#include "node/identity.h"
#include "node/node.h"
#include "node/traffic_watch.h"
#include "node/view_exchange.h"
#include "registry/service.h"
#include "jobs/task_leader.h"
#include "maintenance/maintenance.h"

namespace hansa::node {

class ClusterRuntime {
 public:
  // All outlive it.
  struct Parts {
    Ports& ports;
    const Options& options;
    meta::etcd::Store& store;
    catalog::Catalog& catalog;
    const Identity& identity;
    std::function<io::Task<Result<std::uint64_t>>()> number_mark;  // Holder::Ports
    std::function<bool()> files_believed;                          // Holder::Ports
    std::atomic<std::size_t>& members_known;                       // kept up to date; outlives the metadata store
  };
  static Result<std::unique_ptr<ClusterRuntime>> open(Parts parts);

  // Registers this start as node/<id> (see MemberDriver::start).
  io::Task<Result<void>> register_node(catalog::NodeRecord record);
  // `scope`: where fetches run.
  void join_blobs(blob::BlobStore& blobs, io::TaskScope& scope);
  // The bytes of a blob were found damaged; any thread.
  void note_lost(const oci::Digest& digest) {
    if (holder_) holder_->note_lost(digest);
  }
  // Collection and scrubs use what the other members have.
  void help(maintenance::Ports& upkeep);
  cluster::ReplicationProgress repair() const { return holder_ ? holder_->progress() : cluster::ReplicationProgress(); }
  registry::ClusterParts parts_of_registry();
  void serve(registry::RegistryService& registry);
  void run(io::TaskScope& scope);
  // See Node::begin_shutdown().
  void begin_shutdown() { pulses_->begin_shutdown(); }
  // Nothing is answered to peers any more; the sign of life ends.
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
    return copies_ ? Fetched{.blobs = copies_->fetched_blobs(), .bytes = copies_->fetched_bytes()} : Fetched();
  }
  std::uint64_t redirects() const { return sources_ ? sources_->redirects() : 0; }
  std::uint64_t view_differences() const { return exchange_ ? exchange_->differences() : 0; }
  bool displaced() const { return driver_->displaced(); }
  io::Task<Result<std::string>> status();
  io::Task<Result<std::string>> operation(std::string verb, std::string id);

 private:
  explicit ClusterRuntime(Parts parts) : p_(parts), layout_task_(parts.store, parts.catalog, "layout") {}
  catalog::AliveRecord load();
  std::optional<std::string> address_of(const io::NodeId& id) const;
  std::vector<cluster::History::Said> others() const;
  Result<cluster::StatusInput> picture();
  io::Task<Result<std::string>> may_stop(std::string id);
  io::Task<Result<std::string>> drain(std::string id);
  io::Task<Result<std::string>> undrain(std::string id);
  io::Task<Result<std::string>> forget(std::string id);

  Parts p_;
  jobs::TaskLeader layout_task_;
  std::unique_ptr<cluster::Members> members_;
  std::unique_ptr<cluster::MemberDriver> driver_;
  std::unique_ptr<cluster::Copies> copies_;
  std::unique_ptr<cluster::HeartbeatMonitor> pulses_;
  std::unique_ptr<cluster::Relays> relays_;
  std::unique_ptr<cluster::RedirectSelector> sources_;
  std::unique_ptr<cluster::Replicator> holder_;
  std::unique_ptr<ViewExchange> exchange_;
  std::unique_ptr<TrafficWatch> traffic_;  // null: nobody counts
  registry::RegistryService* registry_ = nullptr;
  std::string boot_;
};

}  // namespace hansa::node
