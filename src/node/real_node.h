// The implementation of Node; private to this room. node.cc has its start and its end, node_status.cc what it says of
// itself.
#pragma once

#include <atomic>

#include "blob/disk/disk_store.h"
#include "catalog/catalog.h"
#include "io/scope.h"
#include "meta/sqlite/store.h"
#include "node/cluster_runtime.h"
#include "node/data_directory.h"
#include "node/identity_file.h"
#include "node/node.h"
#include "node/traffic_watch.h"
#include "node/view_fetch.h"
#include "registry/service.h"
#include "maintenance/stats/counters.h"
#include "maintenance/maintenance.h"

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
    if (side_) side_->begin_shutdown();
  }
  io::Task<void> stop() override;
  registry::Registry& registry() override { return *registry_; }
  std::string secret() const override { return options_.cluster ? options_.cluster->secret : identity_.secret; }
  Status status() override;
  bool ready() const override { return ready_ && !(side_ && side_->displaced()); }
  io::Task<Result<blob::ScrubReport>> scrub(std::function<void(const blob::ScrubReport&)> progress,
                                            std::uint64_t rate) override {
    return upkeep_->scrub(std::move(progress), rate);
  }
  io::Task<Result<void>> collect() override { return upkeep_->collect(); }
  io::Task<Result<void>> collect_dry(std::function<void(const std::string&)> tell) override {
    return upkeep_->dry_run(std::move(tell));
  }
  io::Task<Result<maintenance::PutBack>> undo_collection(std::optional<oci::RepositoryName> only,
                                                    std::function<void(const std::string&)> tell) override {
    return upkeep_->undo(std::move(only), std::move(tell));
  }
  io::Task<Result<std::uint64_t>> back_up(std::string directory) override;
  io::Task<Result<std::string>> cluster_status() override;
  meta::MetadataStore& metadata() override { return store(); }
  catalog::Catalog& catalog() override { return *catalog_; }
  void set_metadata_endpoints(std::vector<meta::etcd::ChannelSettings> endpoints) override {
    if (shared_) shared_->set_endpoints(std::move(endpoints));
  }
  io::Task<Result<std::string>> cluster_operation(std::string verb, std::string id) override;

 private:
  Result<void> open_root();
  Result<void> open_metadata();
  Result<void> open_shared();
  io::Task<Result<void>> await_metadata();
  meta::MetadataStore& store() { return single_ ? static_cast<meta::MetadataStore&>(*single_) : *shared_; }
  Result<void> recognise();
  io::Task<Result<void>> store_identity(std::int64_t measured_ms);
  io::Task<Result<std::uint64_t>> number_mark();
  io::Task<void> check_files();
  io::Task<Result<void>> register_node();
  io::Task<Result<void>> submit_start();
  Result<void> open_blobs();
  void start_upkeep();
  catalog::NodeRecord self() const;
  maintenance::Options upkeep_options() const;

  Ports ports_;
  Options options_;
  // In the order of their making; destroyed in the reverse one.
  DataDirectory directory_;
  Identity identity_;
  IdentityFile identity_file_;
  bool has_identity_ = false;  // read from the disk, not made now
  catalog::View view_;
  std::unique_ptr<meta::sqlite::Store> single_;  // of a single node
  std::unique_ptr<ViewFetch> view_fetch_;        // of a member of a cluster
  std::atomic<std::size_t> members_known_ = 1;
  std::unique_ptr<meta::etcd::Store> shared_;  // of a member of a cluster
  std::unique_ptr<catalog::Catalog> catalog_;
  std::unique_ptr<meta::Lease> alive_;  // of a single node
  std::unique_ptr<ClusterRuntime> side_;   // of a member of a cluster
  std::atomic<std::uint64_t> corrupt_ = 0;
  std::unique_ptr<blob::disk::DiskBlobStore> blobs_;
  std::unique_ptr<maintenance::Counters> counters_;
  std::unique_ptr<registry::RegistryService> registry_;
  std::unique_ptr<maintenance::Maintenance> upkeep_;
  std::unique_ptr<TrafficWatch> traffic_;  // of a single node; null: nobody counts
  io::TaskScope scope_;
  std::atomic<bool> ready_ = false;
  std::atomic<bool> check_files_ = false;  // a disk that the catalog did not know: its files are to be hashed
};

}  // namespace hansa::node
