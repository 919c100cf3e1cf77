// The course and the faults of a PlacementRun. Its checks are in placement_checks.cc.
#include "sim/workloads/placement_run.h"

#include <algorithm>
#include <array>
#include <functional>

#include "catalog/plan/placement_plan.h"

namespace hansa::sim {
namespace {

// A disk with the smaller capacity is full, but can still be written.
constexpr std::uint64_t placement_min_free = 2 * GiB;
constexpr std::uint64_t placement_full_capacity = 1 * GiB;

std::string zone_name(std::size_t number) {
  return "zone-" + std::to_string(number);
}

std::uint32_t draw_weight(SimRandom& random) {
  constexpr std::array<std::uint32_t, 4> weights = {20, catalog::default_weight, catalog::default_weight, 400};
  return drawn_from(weights, random);
}

// One member more than replicas is needed for a drain.
std::uint64_t draw_replicas(SimRandom& random, std::size_t members) {
  constexpr std::uint64_t most = 4;
  if (random.one_in(6)) return catalog::all_replicas;
  return random.between(catalog::durable_copies, std::min<std::uint64_t>(most, members - 1));
}

}  // namespace

PlacementRun::Course PlacementRun::draw_course(World& world, std::size_t members, ClusterPushPullOptions options) {
  auto draw = world.random("course of placement");
  Course course{.options = options, .replicas = draw_replicas(draw, members)};
  course.zones = draw.one_in(4) ? 0 : draw.between(2, 3);
  course.changes_replicas = draw.one_in(2) || course.replicas == catalog::all_replicas;
  course.loses_zone = options.churn && course.zones != 0 && draw.one_in(5);
  course.changes_zones = course.zones != 0 && !course.loses_zone && draw.one_in(3);
  course.repair_delay = std::chrono::seconds(draw.one_in(2) ? draw.between(1, 4) : 0);
  course.drop_delay = std::chrono::milliseconds(draw.one_in(2) ? 0 : draw.below(2000));
  // The zone is the only loss of its run, because only two replicas are guaranteed (P5).
  if (course.loses_zone) course.options.churn = course.options.corruption = false;
  return course;
}

PlacementRun::PlacementRun(World& world, SimCluster& cluster, io::Duration grace, const Course& course)
    : ClusterPushPull(world, cluster, grace, course.options),
      course_(course),
      placement_random_(world.random("placement")),
      fewest_replicas_(course.replicas == catalog::all_replicas ? cluster.size() : course.replicas) {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    attributes_.push_back(
        {.zone = course_.zones == 0 ? "" : zone_name(i % course_.zones), .weight = draw_weight(placement_random_)});
    cluster_.disk(i).observe_unlinks([this, i](const std::string& path, bool renamed) { on_unlink(i, path, renamed); });
  }
  cluster_.customise([this](std::size_t i, node::Ports&, node::Options& options) {
    options.cluster->zone = attributes_[i].zone;
    options.cluster->weight = attributes_[i].weight;
    options.cluster->replicas = course_.replicas;
    options.cluster->min_free_space = placement_min_free;
    options.cluster->repair_delay = course_.repair_delay;
    options.cluster->drop_delay = course_.drop_delay;
  });
}

PlacementRun::~PlacementRun() {
  cluster_.customise(nullptr);
  for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.disk(i).observe_unlinks(nullptr);
}

void PlacementRun::inject_faults() {
  check_two_replicas();
  ClusterPushPull::inject_faults();
  if (options_.crashes && placement_random_.one_in(10)) restart_with_other_attributes();
  if (course_.loses_zone && losses_ == 0 && acknowledged_ > 0 && placement_random_.one_in(6)) lose_zone();
  if (!options_.disk_faults) return;
  SimDisk& disk = cluster_.disk(placement_random_.below(cluster_.size()));
  disk.set_capacity(placement_random_.one_in(6) ? std::optional(placement_full_capacity) : std::nullopt);
}

void PlacementRun::heal_all() {
  healed_ = true;
  for (std::size_t i = 0; i < cluster_.size(); ++i) cluster_.disk(i).set_capacity(std::nullopt);
  ClusterPushPull::heal_all();
}

void PlacementRun::restart_with_other_attributes() {
  const std::size_t member = placement_random_.below(cluster_.size());
  attributes_[member].weight = draw_weight(placement_random_);
  if (course_.changes_zones) attributes_[member].zone = zone_name(placement_random_.below(course_.zones));
  if (!cluster_.running(member)) return;
  ++crashes_;
  cluster_.stop(member);
  cluster_.start(member);
}

void PlacementRun::lose_zone() {
  for (std::size_t i = placement_random_.below(course_.zones); i < cluster_.size(); i += course_.zones) lose_machine(i);
}

io::Task<void> PlacementRun::change_settings(Client& client) {
  if (healed_ || !course_.changes_replicas || !client.random.one_in(12)) co_return;
  const std::uint64_t replicas = draw_replicas(client.random, cluster_.size());
  if (replicas != catalog::all_replicas) fewest_replicas_ = std::min(fewest_replicas_, replicas);
  std::function<io::Task<Result<catalog::Submitted>>(node::Node&)> change = [replicas](node::Node& node) {
    return node.catalog().submit(
        [replicas](const catalog::Planning& planning) { return plan_set_replicas(planning, replicas); });
  };
  const std::size_t member = draw_member(client);
  const auto answer = co_await cluster_.call_node<Result<catalog::Submitted>>(member, std::move(change));
  cluster_.log(member).info("set replicas", {{"count", replicas}, {"done", succeeded(answer)}});
}

}  // namespace hansa::sim
