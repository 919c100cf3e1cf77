// The implementation of Node. Private to this module. Startup and shutdown are in node.cc, and status reports are in
// node_status.cc.
#pragma once

#include <atomic>

#include "blob/disk/disk_store.h"
#include "catalog/catalog.h"
#include "io/scope.h"
#include "maintenance/maintenance.h"
#include "maintenance/stats/counters.h"
#include "meta/sqlite/store.h"
#include "node/cluster_runtime.h"
#include "node/data_directory.h"
#include "node/identity_file.h"
#include "node/node.h"
#include "node/traffic_watch.h"
#include "node/view_fetch.h"
#include "registry/service.h"

namespace hansa::node {

class RealNode final : public Node {
 public:
  RealNode(Ports ports, Options options)
      : ports_(ports),
        options_(std::move(options)),
        directory_(ports.disk, ports.log,
                   {.root = options_.root, .reserve = options_.reserve, .displaced = options_.displaced}),
        identity_file_(ports.disk, options_.root),
        scope_(ports.executor) {}

  io::Task<Result<void>> open();
  void begin_shutdown() override {
    if (cluster_) cluster_->begin_shutdown();
  }
  io::Task<void> stop() override;
  registry::Registry& registry() override { return *registry_; }
  std::string secret() const override { return options_.cluster ? options_.cluster->secret : identity_.secret; }
  Status status() override;
  bool ready() const override { return ready_ && (!cluster_ || cluster_->wants_clients()); }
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
  io::Task<Result<std::uint64_t>> back_up(std::string directory) override;
  io::Task<Result<std::string>> cluster_status() override;
  HealthSummary health() override;
  meta::MetadataStore& metadata() override { return store(); }
  catalog::Catalog& catalog() override { return *catalog_; }
  void set_metadata_endpoints(std::vector<meta::etcd::ChannelSettings> endpoints) override {
    if (etcd_store_) etcd_store_->set_endpoints(std::move(endpoints));
  }
  io::Task<Result<std::string>> cluster_operation(std::string verb, std::string id) override;

 private:
  Result<cluster::StatusInput> collect_status();
  Result<void> open_root();
  Result<void> open_metadata();
  Result<void> open_etcd_store();
  io::Task<Result<void>> await_metadata();
  meta::MetadataStore& store() {
    return sqlite_store_ ? static_cast<meta::MetadataStore&>(*sqlite_store_) : *etcd_store_;
  }
  Result<void> check_identity();
  io::Task<Result<void>> store_identity(std::int64_t measured_ms);
  io::Task<Result<std::uint64_t>> next_watermark_number();
  io::Task<void> check_files();
  io::Task<Result<void>> register_node();
  io::Task<Result<void>> submit_start();
  Result<void> open_blobs();
  void start_maintenance();
  catalog::NodeRecord self() const;
  maintenance::Options maintenance_options() const;

  Ports ports_;
  Options options_;
  // Declared in order of construction, so that they are destroyed in reverse.
  DataDirectory directory_;
  Identity identity_;
  IdentityFile identity_file_;
  bool has_identity_ = false;  // disk.json existed at startup.
  catalog::View view_;
  std::unique_ptr<meta::sqlite::Store> sqlite_store_;  // Single node only.
  std::unique_ptr<ViewFetch> view_fetch_;              // Cluster member only.
  std::atomic<std::size_t> members_known_ = 1;
  std::unique_ptr<meta::etcd::Store> etcd_store_;  // Cluster member only.
  std::unique_ptr<catalog::Catalog> catalog_;
  std::unique_ptr<meta::Lease> alive_;       // Single node only.
  std::unique_ptr<ClusterRuntime> cluster_;  // Cluster member only.
  std::atomic<std::uint64_t> corrupt_ = 0;
  std::unique_ptr<blob::disk::DiskBlobStore> blobs_;
  std::unique_ptr<maintenance::Counters> counters_;
  catalog::RecentPulls recent_pulls_;
  std::unique_ptr<registry::BlobPlane> plane_;
  std::unique_ptr<registry::RegistryService> registry_;
  std::unique_ptr<maintenance::Maintenance> maintenance_;
  std::unique_ptr<TrafficWatch> traffic_;  // Single node only. Null without Ports::traffic.
  io::TaskScope scope_;
  std::atomic<bool> ready_ = false;
  std::atomic<bool> check_files_ = false;  // The catalog did not recognize this disk, so its blobs must be verified.
};

}  // namespace hansa::node
