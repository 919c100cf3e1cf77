// SimCluster runs a cluster whose members keep blobs on their own disks and share one etcd model. See sim_members.h.
//
//   SimCluster cluster(world, {.nodes = 3});
//   for (std::size_t i = 0; i < cluster.size(); ++i) cluster.start(i);
//   cluster.wait_until_ready(1min);
//   cluster.kill(1, Loss::unsynced); cluster.cut(0, 2); cluster.cut_from_etcd(0); cluster.heal();
//   auto got = co_await cluster.call<Result<...>>(0, [](registry::Registry& r) { return r.get_manifest(...); });
//
// A node that fails to start is retried after a second, as a service manager would do.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/oci/digest.h"
#include "sim/ports/etcd_model.h"
#include "sim/sim_members.h"
#include "sim/workloads/mixed_versions.h"

namespace hansa::sim {

struct SimClusterOptions {
  std::size_t nodes = 3;
  node::Options node = {};  // For every member. `root` and `cluster` are overwritten.
  bool verbose = false;     // Log to standard error.
  // Simulates upgrades and downgrades: each start randomly runs this version or a newer one
  // (workloads/mixed_versions.h).
  bool mixed_versions = false;
};

class SimCluster final : public SimMembers {
 public:
  SimCluster(World& world, SimClusterOptions options);
  ~SimCluster() override;

  EtcdModel& etcd() { return etcd_; }
  const MixedVersions& versions() const { return versions_; }
  // Replaces the machine with one that has a new node id and an empty disk, without starting it. REQUIRES: not running.
  void replace(std::size_t i);
  // Rolls the disk back to a snapshot from SimDisk::image(). REQUIRES: not running.
  void roll_back_disk(std::size_t i, std::unique_ptr<SimTree> image);

  // Copies a member's disk and starts a second process with the same identity on the copy. The clone reaches etcd, but
  // no member reaches the clone. It retries a failed start like any member. REQUIRES: !has_clone().
  void start_clone(std::size_t i);
  void end_clone();  // Kills the clone and discards its machine.
  bool has_clone() const { return clone_ != nullptr; }
  bool clone_ready() const { return clone_ && clone_->process->node; }
  const std::string& clone_error() const { return clone_->process->start_error; }  // REQUIRES: has_clone()

  // Returns the disk nonce in the member's node record according to its own view, or an empty string if it is not
  // ready.
  std::string registered_disk(std::size_t i) const;
  // Returns the nonce that the disk got when it was initialised.
  const std::string& initial_disk(std::size_t i) const { return settings_.at(machines_[i].name).initial_disk; }
  // Returns the index of the member with this node id, if any.
  std::optional<std::size_t> index_of(std::string_view id) const;
  // Returns the path of a blob's file on any member's disk.
  static std::string file_of(const oci::Digest& digest);
  bool has_file(std::size_t i, const oci::Digest& digest);
  std::size_t replica_count(const oci::Digest& digest);  // Counts the disks that have the blob's file.

  // ---- network faults -------------------------------------------------------------------------------------------

  // Cuts the member off from all etcd endpoints, or from one (0 to 2). The cut persists across restarts.
  void cut_from_etcd(std::size_t i, std::optional<std::size_t> endpoint = std::nullopt);
  void cut_from_metadata(std::size_t i) override { cut_from_etcd(i); }
  static std::string endpoint(std::size_t n) { return "etcd-" + std::to_string(n); }
  static constexpr std::size_t endpoints = 3;
  // Ends all partitions and etcd outages.
  void heal();

  // Compares each member's view with etcd row by row, at a moment when both have the same revision, and describes the
  // differences. REQUIRES: all members are ready.
  std::vector<std::string> compare_views();

 private:
  struct MachineSettings {
    std::string initial_disk;
    bool newer = false;                 // Whether the current process runs the newer version.
    std::vector<std::string> cut_from;  // etcd endpoints; "" means all.
  };

  void set_up(Machine& machine);  // Initialises an empty disk.
  void before_start(Machine& machine) override;
  void configure(Machine& machine, node::Ports& ports, node::Options& options) override;
  bool repeats_start() const override { return true; }
  void disconnect(Machine& machine) override { etcd_.cut(machine.client()); }
  bool sees_all(const Machine& machine) const override;
  bool compare_view(std::size_t i, std::vector<std::string>& differences);

  const SimClusterOptions options_;
  EtcdModel etcd_;
  MixedVersions versions_;
  SimRandom draw_version_;
  std::map<std::string, MachineSettings> settings_;  // By machine name.
  std::unique_ptr<Machine> clone_;
  std::uint64_t clones_ = 0;  // Clones started so far.
};

}  // namespace hansa::sim
