// BucketCluster runs stateless nodes that share a model of a bucket, which also holds their commit log. See
// sim_members.h. Every process has a new node id. The log's timings are seconds instead of minutes and hours, so that
// a short run sees leases expire, checkpoints being written and entries being deleted.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sim/ports/bucket_model.h"
#include "sim/sim_members.h"
#include "store/meta/log/restore.h"

namespace hansa::sim {

inline constexpr std::string_view sim_cluster_id = "sim";
inline constexpr std::string_view sim_route = "/other";
// See meta::log::Timings.
inline constexpr io::Duration sim_verify_interval = std::chrono::seconds(30);
inline constexpr io::Duration sim_look_ahead_after = std::chrono::milliseconds(200);

struct BucketClusterOptions {
  std::size_t nodes = 3;
  io::Duration grace = std::chrono::seconds(4);  // Of garbage collection.
  bool log_in_table = false;                     // The log is in a second service that fails independently.
  bool sub_path = false;                         // The repositories under sim_route have their own bucket.
  std::uint64_t cache_bytes = 1 * MiB;
  std::uint64_t checkpoint_entries = 20;
  io::Duration retention = std::chrono::seconds(1);  // Of trimmed entries.
  bool copies_views = false;                         // A node with an empty disk asks its peers for a view.
  bool verbose = false;
};

class BucketCluster final : public SimMembers {
 public:
  BucketCluster(World& world, BucketClusterOptions options);
  ~BucketCluster() override;

  BucketClusterOptions& options() { return options_; }  // Changes apply to processes that start later.
  // Returns all buckets and tables.
  std::deque<BucketModel>& services() { return services_; }
  BucketModel& log_service() { return options_.log_in_table ? services_.back() : services_.front(); }
  static std::string prefix() { return "_hansa/" + std::string(sim_cluster_id) + "/"; }
  // Returns the buckets that hold content, by store name.
  const std::map<std::string, BucketModel*>& stores() const { return stores_; }

  // Empties the member's disk. REQUIRES: not running.
  void wipe(std::size_t i) { roll_back_disk(machines_[i], nullptr); }
  void cut_from(BucketModel& service, std::size_t i) { service.cut(machines_[i].name); }
  void cut_from_metadata(std::size_t i) override { cut_from(log_service(), i); }
  // Ends all partitions and outages.
  void heal();
  // Restarts the members whose start has failed, as a service manager would do.
  void restart_failed();
  // Runs `hansa metadata restore-log` on the first machine. REQUIRES: no member is running.
  Result<meta::log::RestoreReport> restore_log(meta::log::RestoreRequest request);
  std::string newest_checkpoint();  // It may be a saved view.

  // Returns the reasons with which nodes have stopped because they did not trust the log.
  const std::vector<std::string>& stops() const { return stops_; }
  // Compares the members' views row by row, at a moment when all have the same revision, and describes the differences.
  // REQUIRES: all members are ready.
  std::vector<std::string> compare_views();

 private:
  // The connections of one process.
  struct Connections {
    std::deque<BucketClient> clients;  // One for each of services_.
    std::unique_ptr<meta::log::CommitLog> log;
  };

  Connections connect(const std::string& name);
  void before_start(Machine& machine) override;
  void configure(Machine& machine, node::Ports& ports, node::Options& options) override;
  bool repeats_start() const override { return false; }  // Another attempt needs another node id.
  void disconnect(Machine& machine) override;
  bool sees_all(const Machine& machine) const override;

  BucketClusterOptions options_;
  SimExecutor executor_;  // Of the services.
  std::deque<BucketModel> services_;
  std::map<std::string, BucketModel*> stores_;
  std::map<std::string, Connections> connections_;  // By machine name.
  std::vector<std::string> stops_;
};

}  // namespace hansa::sim
