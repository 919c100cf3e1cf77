#include "catalog/placement/placement.h"

#include <fmt/core.h>

#include <array>
#include <bit>
#include <map>
#include <utility>

#include "base/rendezvous.h"

namespace hansa::catalog {
namespace {

constexpr unsigned fraction_bits = 30;  // Of the fixed-point logarithms.
constexpr unsigned table_bits = 8;
constexpr unsigned weight_shift = 24;  // Keeps the precision of a logarithm when it is divided by a weight.

// Entry i is log2(1 + i / 256). Squaring a number doubles its logarithm, which yields one more bit each time.
constexpr auto log2_table = [] {
  constexpr std::uint64_t one = std::uint64_t{1} << fraction_bits;
  std::array<std::uint64_t, (1U << table_bits) + 1> table{};
  for (std::size_t i = 0; i + 1 < table.size(); ++i) {
    std::uint64_t x = one + (i << (fraction_bits - table_bits));
    for (std::uint64_t bit = one / 2; bit != 0; bit /= 2) {
      x = x * x >> fraction_bits;
      if (x < 2 * one) continue;
      x /= 2;
      table[i] |= bit;
    }
  }
  table.back() = one;
  return table;
}();

// Returns -log2(hash / 2^64) in fixed point. It is exponentially distributed if the hash is uniform.
std::uint64_t negative_log2(std::uint64_t hash) {
  constexpr unsigned rest_bits = 32;
  const auto zeros = static_cast<unsigned>(std::countl_zero(hash | 1));
  const std::uint64_t fraction = hash << zeros << 1;
  const std::uint64_t index = fraction >> (64 - table_bits);
  const std::uint64_t rest = fraction << table_bits >> (64 - rest_bits);
  const std::uint64_t step = log2_table[index + 1] - log2_table[index];
  return (std::uint64_t{zeros + 1} << fraction_bits) - log2_table[index] - (step * rest >> rest_bits);
}

std::uint64_t key_of_digest(const oci::Digest& digest) {
  std::uint64_t key = 0;
  for (const std::byte byte : digest.hash().first(sizeof key)) key = key << 8 | std::to_integer<std::uint64_t>(byte);
  return key;
}

std::string_view zone_in(const AttributesByMember& attributes, std::string_view id) {
  const auto found = attributes.find(id);
  return found == attributes.end() ? std::string_view() : found->second.zone;
}

}  // namespace

Placement::Ranking::Ranking(const std::vector<std::string>& members, const AttributesByMember& attributes,
                            std::uint64_t replicas)
    : ranked_(replicas != all_replicas),
      count_(ranked_ ? std::min<std::size_t>(replicas, members.size()) : members.size()) {
  std::map<std::string_view, std::size_t> zones;
  for (const std::string& id : members) {
    Candidate candidate{.id = id, .seed = rendezvous::seed(id), .zone = candidates_.size()};
    if (const auto found = attributes.find(id); found != attributes.end()) {
      candidate.weight = std::clamp(found->second.weight, min_weight, max_weight);
      const std::string& zone = found->second.zone;
      if (!zone.empty()) candidate.zone = zones.try_emplace(zone, candidate.zone).first->second;
    }
    candidates_.push_back(std::move(candidate));
  }
}

std::vector<std::string> Placement::Ranking::choose(const oci::Digest& digest,
                                                    const std::set<std::string>& skipped) const {
  struct Entry {
    std::size_t taken_in_zone = 0;
    std::uint64_t cost = 0;
    std::size_t index = 0;
    auto operator<=>(const Entry&) const = default;
  };
  const std::uint64_t key = key_of_digest(digest);
  std::vector<std::string> chosen;
  std::vector<Entry> open;
  if (ranked_) open.reserve(candidates_.size());
  for (std::size_t i = 0; i < candidates_.size(); ++i) {
    const Candidate& candidate = candidates_[i];
    if (skipped.contains(candidate.id)) continue;
    if (ranked_) {
      const std::uint64_t draw = negative_log2(rendezvous::score(key, candidate.seed));
      open.push_back({.cost = (draw << weight_shift) / candidate.weight, .index = i});
    } else {
      chosen.push_back(candidate.id);
    }
  }
  while (chosen.size() < count_ && !open.empty()) {
    const auto best = std::ranges::min_element(open);
    const Candidate& winner = candidates_[best->index];
    chosen.push_back(winner.id);
    open.erase(best);
    for (Entry& entry : open) entry.taken_in_zone += candidates_[entry.index].zone == winner.zone ? 1U : 0U;
  }
  return chosen;
}

Placement::Placement(ClusterLayout layout)
    : layout_(std::move(layout)),
      current_(layout_.members, layout_.attributes, layout_.replicas),
      previous_(layout_.previous, layout_.previous_attributes, layout_.previous_replicas) {}

bool Placement::assigns(std::string_view id, const oci::Digest& digest) const {
  return !is_partial() || lists_member(members_of(digest), id);
}

Holding Placement::holding(std::string_view id, const NodeRecord& node, const ReplicationWatermark* watermark,
                           const oci::Digest& digest, Revision since) const {
  if (!counts_for_pushes(id, node, layout_) || !assigns(id, digest)) return Holding::unlikely;
  if (since == 0 || watermark == nullptr || watermark->disk != node.disk) return Holding::assigned;
  if (std::ranges::binary_search(watermark->exceptions, digest)) return Holding::unlikely;
  const auto at = watermark->at.find(layout_.number);
  if (at != watermark->at.end() && at->second >= since) return Holding::certain;
  const bool kept = since <= layout_.planned_at && lists_member(previous_members_of(digest), id);
  return kept ? Holding::likely : Holding::assigned;
}

bool share_zone(const ClusterLayout& layout, std::string_view a, std::string_view b) {
  const std::string_view zone = zone_in(layout.attributes, a);
  return a == b || (!zone.empty() && zone == zone_in(layout.attributes, b));
}

std::vector<std::string> placement_problems(const ClusterLayout& layout) {
  if (layout.replicas == all_replicas) return {};
  const std::string wanted = fmt::format("each blob should have {} replicas", layout.replicas);
  if (layout.members.size() < layout.replicas) {
    return {fmt::format(
        "{}, but the number of members that store blobs is {}; add members, or lower the number of replicas", wanted,
        layout.members.size())};
  }
  std::set<std::string_view> zones;
  std::vector<std::string_view> without_zone;
  for (const std::string& id : layout.members) {
    const std::string_view zone = zone_in(layout.attributes, id);
    if (zone.empty()) {
      without_zone.emplace_back(id);
    } else {
      zones.insert(zone);
    }
  }
  if (!zones.empty() && !without_zone.empty()) {
    return {"member " + std::string(without_zone.front()) + " has no zone although others have one, so it counts as " +
            "a zone of its own; give every member a zone"};
  }
  if (zones.size() > 1 && zones.size() < layout.replicas) {
    return {
        fmt::format("{}, but there are only {} zones, so the loss of a zone can take several replicas of a blob; add a "
                    "zone, or lower the number of replicas",
                    wanted, zones.size())};
  }
  return {};
}

Result<std::shared_ptr<const Placement>> PlacementCache::of(Snapshot& view) {
  HANSA_TRY(const auto stored, view.get(keys::layout));
  if (stored == nullptr) {
    return make_error(ErrorCode::unavailable, "the cluster has no layout yet, because its first start is not complete");
  }
  const MutexLock lock(mutex_);
  if (stored->value != text_) {
    HANSA_TRY(ClusterLayout layout, decode<ClusterLayout>(stored->value));
    placement_ = std::make_shared<const Placement>(std::move(layout));
    text_ = stored->value;
  }
  return placement_;
}

}  // namespace hansa::catalog
