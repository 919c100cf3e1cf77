// DiskNode stores blobs on its own disk. It is a single node with its metadata in SQLite, or a member of a cluster with
// its metadata in etcd. Private to this module. Startup and shutdown are in disk_node.cc, the start without a quorum
// is in disk_node_resume.cc, and status reports are in disk_node_status.cc.
#pragma once

#include <atomic>

#include "host/node/cluster_runtime.h"
#include "host/node/data_directory.h"
#include "host/node/identity.h"
#include "host/node/node_base.h"
#include "host/node/node_problems.h"
#include "host/node/view_fetch.h"
#include "registry/plane/evicted_files.h"
#include "registry/plane/space_requests.h"
#include "store/blob/disk/disk_store.h"
#include "store/meta/sqlite/store.h"

namespace hansa::node {

class DiskNode final : public NodeBase {
 public:
  DiskNode(Ports ports, Options options)
      : NodeBase(ports, std::move(options)),
        directory_(ports.disk, ports.log,
                   {.root = options_.root, .reserve = options_.reserve, .displaced = options_.displaced}),
        identity_file_(directory_.metadata_disk(), options_.root) {}

  io::Task<Result<void>> open() override;
  void begin_shutdown() override {
    if (cluster_) cluster_->begin_shutdown();
    if (read_leases_) read_leases_->begin_shutdown();
  }
  io::Task<void> stop() override;
  KeyRing secret() const override { return options_.cluster ? options_.cluster->secret : KeyRing(identity_.secret); }
  meta::MetadataStore& metadata() override { return store(); }
  void set_metadata_endpoints(std::vector<meta::etcd::ChannelSettings> endpoints) override {
    if (etcd_store_) etcd_store_->set_endpoints(std::move(endpoints));
  }
  void update_rules(const std::map<std::string, std::string>& changes) override {
    if (cluster_) cluster_->update_rules(changes);
  }
  io::Task<Result<std::string>> cluster_operation(Operation operation) override;

 private:
  Result<cluster::StatusInput> collect_status() override;
  bool wants_clients() const override { return !cluster_ || cluster_->wants_clients(); }
  void add_status(Status& status) override;
  Result<void> open_root();
  Result<void> open_metadata();
  Result<void> open_etcd_store();
  io::Task<Result<void>> await_metadata();
  meta::MetadataStore& store() {
    return sqlite_store_ ? static_cast<meta::MetadataStore&>(*sqlite_store_) : *etcd_store_;
  }
  Result<void> check_identity();
  io::Task<Result<void>> commit_registration();
  Result<void> open_cluster_runtime();
  void run_jobs();
  // disk_node_resume.cc
  io::Task<Result<bool>> resume_without_writes();
  io::Task<Result<void>> await_writable_store();
  Result<void> defer_registration(Error refusal);
  io::Task<void> register_after_outage();
  io::Task<Result<void>> confirm_resumed_start();
  io::Task<Result<void>> store_identity(std::int64_t measured_ms);
  io::Task<Result<std::uint64_t>> next_watermark_number();
  io::Task<void> check_files();
  io::Task<Result<void>> submit_start();
  Result<void> open_blobs();
  bool may_delete_blobs();  // Blocks for a system call.
  void create_maintenance();
  void start_health_checks();
  io::Task<void> note_filled();
  std::uint64_t headroom() const;
  Result<registry::DiskLevel> disk_level() const;
  catalog::NodeRecord self() const;

  // Declared in order of construction, so that they are destroyed in reverse.
  DataDirectory directory_;
  Identity identity_;
  IdentityFile identity_file_;
  bool has_identity_ = false;                          // disk.json existed at startup.
  std::unique_ptr<meta::sqlite::Store> sqlite_store_;  // Single node only.
  std::unique_ptr<ViewFetch> view_fetch_;              // Cluster member only.
  std::atomic<std::size_t> members_known_ = 1;
  std::unique_ptr<meta::etcd::Store> etcd_store_;  // Cluster member only.
  std::unique_ptr<meta::Lease> alive_;             // Single node only.
  std::unique_ptr<ClusterRuntime> cluster_;        // Cluster member only.
  std::atomic<std::uint64_t> corrupt_ = 0;
  LostBlobs lost_;  // Single node only.
  registry::SpaceRequests space_{ports_.clock, [this] { return disk_level(); }};
  std::unique_ptr<blob::disk::DiskBlobStore> blobs_;
  std::optional<registry::EvictedFiles> evicted_files_;
  std::unique_ptr<TrafficWatch> traffic_;  // Single node only. Null without Ports::traffic.
  std::atomic<bool> check_files_ = false;  // The catalog did not recognize this disk, so its blobs must be verified.
};

}  // namespace hansa::node
