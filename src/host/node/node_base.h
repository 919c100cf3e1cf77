// NodeBase has the parts that every deployment shares: the catalog, the registry service, maintenance and pull counts.
// A subclass provides the metadata store and the blob plane, and decides the order of startup and shutdown. Private to
// this module.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/io/problems.h"
#include "base/io/scope.h"
#include "base/io/traffic.h"
#include "base/mutex.h"
#include "catalog/catalog.h"
#include "catalog/jobs/success_file.h"
#include "cluster/read_lease/service.h"
#include "cluster/status/health_monitor.h"
#include "cluster/status/traffic_history.h"
#include "host/node/components.h"
#include "host/node/node.h"
#include "host/node/observed_store.h"
#include "host/node/outage.h"
#include "registry/maintenance/maintenance.h"
#include "registry/maintenance/stats/counters.h"
#include "registry/service.h"

namespace hansa::node {

class NodeBase : public Node {
 public:
  // Starts the node. stop() must be awaited even if this fails.
  virtual io::Task<Result<void>> open() = 0;

  registry::Registry& registry() override { return *registry_; }
  catalog::Catalog& catalog() override { return *catalog_; }
  const Components& components() override { return *components_; }
  io::Task<void> await_uploads(io::Duration limit) override { return registry_->await_uploads(limit); }
  io::Task<Result<blob::ScrubReport>> scrub(std::function<void(const blob::ScrubReport&)> progress,
                                            std::uint64_t rate) override {
    return maintenance_->scrubber().scrub(std::move(progress), rate);
  }
  io::Task<Result<void>> collect() override { return maintenance_->collector().collect(); }
  io::Task<Result<void>> collect_dry_run(std::function<void(const std::string&)> report) override {
    return maintenance_->collector().dry_run(std::move(report));
  }
  io::Task<Result<maintenance::RestoreReport>> undo_collection(
      std::optional<oci::RepositoryName> only, std::function<void(const std::string&)> report) override {
    return maintenance_->gc_restore().restore(std::move(only), std::move(report));
  }
  io::Task<Result<maintenance::RestoreReport>> undo_dry_run(std::optional<oci::RepositoryName> only,
                                                            std::function<void(const std::string&)> report) override {
    return maintenance_->gc_restore().dry_run(std::move(only), std::move(report));
  }
  Status status() override;
  io::Task<Result<answers::ClusterStatus>> cluster_status() override;
  HealthSummary health() override;
  std::string unready_reason() const override;

 protected:
  NodeBase(Ports ports, Options options)
      : ports_(std::move(ports)), options_(std::move(options)), scope_(ports_.executor) {}

  // Returns a value that identifies the registry and signs nothing, so it need not change when secret() is rotated.
  virtual std::string lasting_secret() const { return secret().current; }
  virtual Result<cluster::StatusInput> collect_status() = 0;
  virtual bool wants_clients() const = 0;  // Returns false while the node drains or is not a member.
  // Adds the figures that depend on the deployment. Called only while the node is running.
  virtual void add_status(Status& status) = 0;

  // Returns a registration with the version and, in a cluster, the addresses and the shared settings.
  catalog::NodeRecord node_record() const;
  maintenance::Options maintenance_options() const;
  meta::etcd::StoreOptions etcd_options() const;
  // Runs a step of open() that needs the metadata. A member waits out an outage. A single node or a command fails.
  io::Task<Result<void>> run_start_step(StartStep step);
  // Waits for the store and opens the catalog on it.
  io::Task<Result<void>> open_catalog(meta::ReplicatedStore& store);
  // Does not wait. The limit on stale reads counts from `inherited_barrier`; see meta::InheritedView.
  Result<void> open_catalog_now(meta::ReplicatedStore& store, std::optional<io::BootTime> inherited_barrier);
  // Fails with ErrorCode::unsupported if this version lacks the format of the catalog.
  Result<void> check_metadata_format();
  // Fails with ErrorCode::precondition if the catalog is that of an unfinished restore, unless Options::restoring.
  Result<void> check_no_restore();
  // Raises the format of the catalog to the newest of this version, and returns the answer for the operator.
  io::Task<Result<std::string>> raise_format();
  // Attaches read leases to the catalog if the metadata store is remote. No commit that clients can observe may precede
  // it. The arguments are those of open_registry().
  Result<void> open_read_leases(const std::string& id, const std::string& boot,
                                const std::optional<registry::ClusterDependencies>& cluster);
  // Creates the pull counters and the registry on plane_. `boot` identifies this run of node `id`.
  void open_registry(const std::string& id, const std::string& boot,
                     std::optional<registry::ClusterDependencies> cluster);
  // See Part for these three. Call them on the executor, and the first after open_registry().
  void make_parts();
  io::Task<Result<void>> start_parts();
  io::Task<void> close_parts();
  // Returns the handlers of the peer verbs of the registry, the read leases and the parts.
  cluster::PeerDispatch peer_verbs();
  // Starts the health checks if the options ask for them. It adds those of the view and of `store`, which is null on
  // a single node. Call it on the executor, as the last step of open().
  void start_health(meta::ReplicatedStore* store, cluster::HealthMonitor::Peers peers,
                    std::vector<cluster::HealthCheck> checks);
  // Ends the background tasks and saves what they leave. The stores must still be open.
  io::Task<void> end_work();
  // Destroys the registry and its jobs, which releases their leases. The stores must still be open.
  void close_registry();

  Ports ports_;
  Options options_;
  catalog::View view_;
  // These depend on the subclass's stores, so its stop() must destroy them first.
  std::unique_ptr<ObservedStore> observed_store_;  // Null on a single node.
  std::unique_ptr<catalog::Catalog> catalog_;
  std::unique_ptr<read_lease::Service> read_leases_;  // Null on a single node.
  std::unique_ptr<maintenance::Counters> counters_;
  catalog::RecentPulls recent_pulls_;
  std::unique_ptr<registry::BlobPlane> plane_;
  std::unique_ptr<registry::RegistryService> registry_;
  std::unique_ptr<maintenance::Maintenance> maintenance_;
  std::unique_ptr<cluster::HealthMonitor> health_;  // Null if nothing is probed. It lasts beyond stop().
  io::TaskScope scope_;
  std::atomic<bool> running_ = false;  // From the end of open() until stop().
  std::optional<Components> components_;
  std::deque<problems::Watch> watches_;  // They last until end_work().

 private:
  Result<cluster::StatusInput> status_with_problems();

  std::optional<jobs::SuccessFile> success_file_;
  registry::Hooks hooks_;
  std::vector<std::unique_ptr<Part>> parts_;
};

inline constexpr io::Duration traffic_sample_interval = std::chrono::seconds(1);

// TrafficWatch records the traffic history of all members (cluster/status/traffic_history.h). Once a second it samples
// this node's counters and the liveness records of the other members.
//
// Thread safety: all methods are thread-safe.
class TrafficWatch {
 public:
  // Returns the counters of the other live members, from their liveness records.
  using Others = std::function<std::vector<cluster::TrafficHistory::Sample>()>;
  struct Self {
    std::string id;
    std::string boot;
  };
  // `clock` and `traffic` must outlive this object. `others` is null on a single node.
  TrafficWatch(io::Clock& clock, const io::Traffic& traffic, Self self, Others others)
      : clock_(clock), traffic_(traffic), self_(std::move(self)), others_(std::move(others)) {}

  void run(io::TaskScope& scope) { scope.spawn("watch traffic", loop()); }
  std::vector<cluster::TrafficHistory::Member> show() const;

 private:
  io::Task<void> loop();
  void sample();

  io::Clock& clock_;
  const io::Traffic& traffic_;
  const Self self_;
  const Others others_;
  mutable Mutex mutex_;
  cluster::TrafficHistory history_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::node
