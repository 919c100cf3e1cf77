// The invariant checks of PlacementRun.
#include <limits>
#include <set>

#include "catalog/placement/placement.h"
#include "sim/workloads/placement_run.h"

namespace hansa::sim {
namespace {

std::string member_label(std::size_t member) {
  return "node-" + std::to_string(member + 1);
}

}  // namespace

// Returns true if two zones have active members throughout the run, and the disks are in the zones that they began in.
bool PlacementRun::has_fixed_zones() const {
  return course_.zones != 0 && !course_.changes_zones && losses_ == 0 && churn_ != Churn::drained;
}

void PlacementRun::check_durable(Client& client, const oci::Digest& digest, io::Duration began, bool was_short) {
  ClusterPushPull::check_durable(client, digest, began, was_short);
  if (!has_fixed_zones() || world_.now() - began >= grace_ || corrupted_.contains(digest)) return;
  std::set<std::string> zones;
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    if (cluster_.has_file(i, digest)) zones.insert(attributes_[i].zone);
  }
  if (zones.size() < 2) violation("P1 violated: an acknowledged push has replicas in only one zone: " + digest.text());
}

// Only a drop removes a blob's file. The sweep and the quarantine rename it.
void PlacementRun::on_unlink(std::size_t member, const std::string& path, bool renamed) {
  // Longer than any process is paused or any message is delayed between a confirmation and its drop.
  constexpr io::Duration confirmation_lifetime = std::chrono::minutes(1);
  if (!path.starts_with("/data/blobs/") || path.ends_with(".crc")) return;
  if (renamed) {
    moved_away_[{member, path}] = world_.now();
    return;
  }
  std::uint64_t others = 0;
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const auto moved = moved_away_.find({i, path});
    const bool had_it = moved != moved_away_.end() && world_.now() - moved->second < confirmation_lifetime;
    if (i != member && (had_it || cluster_.disk(i).has(path))) ++others;
  }
  const std::uint64_t lost = losses_ > 0 && world_.now() - loss_at_ < confirmation_lifetime ? losses_ : 0;
  if (others + lost >= fewest_replicas_) return;
  violation("P1 violated: " + member_label(member) + " dropped " + path + ", which has only " + std::to_string(others) +
            " of " + std::to_string(fewest_replicas_) + " replicas on other members");
}

void PlacementRun::check_two_replicas() {
  auto view = newest_view();
  if (!view) return;
  for (const oci::Digest& digest : ever_pushed()) {
    const std::size_t promised = catalog::durable_copies - (losses_ > 0 ? 1 : 0) - corrupted_.count(digest);
    const std::size_t replicas = cluster_.replica_count(digest);
    if (replicas >= promised || !is_present(*view, digest)) continue;
    violation("P5 violated: " + digest.text() + " has only " + std::to_string(replicas) + " replicas");
  }
}

// Describes one difference between the disks and the placement, if there is any.
std::optional<std::string> PlacementRun::find_misplaced(catalog::Snapshot& view) {
  const auto layout = view.layout().value();
  const catalog::Placement placement(layout->record);
  const auto referenced = view.referenced_digests(0, std::numeric_limits<std::int32_t>::max()).value();
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const std::string& id = cluster_.id(i).value();
    if (!catalog::lists_member(layout->record.members, id)) return member_label(i) + " is not in the layout";
    const auto found = layout->record.attributes.find(id);
    const auto node = view.node(id).value();
    if ((found == layout->record.attributes.end() ? catalog::MemberAttributes{} : found->second) !=
        node->record.attributes) {
      return "the layout has an outdated zone or weight for " + member_label(i);
    }
    const auto watermark = view.watermark(id).value();
    for (const oci::Digest& digest : referenced.digests) {
      const bool assigned = placement.assigns(id, digest);
      if (assigned != cluster_.has_file(i, digest)) {
        return member_label(i) + (assigned ? " lacks " : " has not dropped ") + digest.text();
      }
      const auto holding = placement.holding(id, node->record, watermark ? &watermark->record : nullptr, digest,
                                             view.referenced_since(digest).value());
      if (assigned && holding != catalog::Holding::certain) {
        return "the watermark of " + member_label(i) + " does not cover " + digest.text();
      }
    }
  }
  return std::nullopt;
}

void PlacementRun::check_all() {
  constexpr io::Duration rebalancing_timeout = std::chrono::minutes(3);
  constexpr io::Duration poll_interval = std::chrono::milliseconds(730);  // Not in step with the GC clock.
  ClusterPushPull::check_all();
  std::optional<std::string> misplaced = "no view caught up with etcd";
  for (const io::Duration end = world_.now() + rebalancing_timeout; misplaced && world_.now() < end;) {
    if (auto view = newest_view()) misplaced = find_misplaced(*view);
    if (misplaced) world_.run_for(poll_interval);
  }
  if (misplaced) violation("the rebalancing did not end after all faults were healed: " + *misplaced);
}

}  // namespace hansa::sim
