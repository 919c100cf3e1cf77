// PlacementRun is ClusterPushPull on a cluster with zones, weights and a number of replicas (docs/design/placement.md).
// Meanwhile that number changes, members restart with another weight or zone, disks become full, members leave the
// layout because they are down, and in some runs a whole zone is lost.
//
// In addition to the checks of ClusterPushPull, which include the watermarks, the workload checks the following:
// - A push has replicas in two zones when it is acknowledged, and never has fewer than two replicas (P1, P5).
// - At the moment when a member drops a replica, R others exist.
// - In the end each disk has exactly the blobs that the layout assigns to it, and its watermark says so.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/workloads/cluster_push_pull.h"

namespace hansa::sim {

inline constexpr std::size_t min_placement_members = 4;

class PlacementRun final : public ClusterPushPull {
 public:
  // REQUIRES: as for ClusterPushPull, and `cluster` has at least min_placement_members members.
  PlacementRun(World& world, SimCluster& cluster, io::Duration grace, ClusterPushPullOptions options)
      : PlacementRun(world, cluster, grace, draw_course(world, cluster.size(), options)) {}
  ~PlacementRun() override;

 private:
  // What is decided before the run.
  struct Course {
    ClusterPushPullOptions options;
    std::uint64_t replicas = 0;  // At the start.
    std::size_t zones = 0;       // 0 means that no member has a zone.
    bool changes_replicas = false;
    bool changes_zones = false;
    bool loses_zone = false;
    io::Duration repair_delay{};
    io::Duration drop_delay{};
  };
  static Course draw_course(World& world, std::size_t members, ClusterPushPullOptions options);
  PlacementRun(World& world, SimCluster& cluster, io::Duration grace, const Course& course);

  void inject_faults() override;
  void heal_all() override;
  io::Task<void> change_settings(Client& client) override;
  void restart_with_other_attributes();
  void lose_zone();

  // placement_checks.cc
  void check_durable(Client& client, const oci::Digest& digest, io::Duration began, bool was_short) override;
  void check_all() override;
  bool has_fixed_zones() const;
  void on_unlink(std::size_t member, const std::string& path, bool renamed);
  void check_two_replicas();
  std::optional<std::string> find_misplaced(catalog::Snapshot& view);

  const Course course_;
  SimRandom placement_random_;
  std::vector<catalog::MemberAttributes> attributes_;  // For each member's next start.
  std::uint64_t fewest_replicas_;                      // The lowest number that any layout may have had.
  bool healed_ = false;
  // When the sweep or the quarantine last took a file from a member, by member and path.
  std::map<std::pair<std::size_t, std::string>, io::Duration> moved_away_;
};

}  // namespace hansa::sim
