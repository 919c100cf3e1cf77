#include "extensions/history/shortening.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "catalog/plan/plan_history.h"
#include "catalog/query/history.h"
#include "catalog/query/holds.h"
#include "catalog/query/usage.h"
#include "extensions/history/surplus.h"

namespace hansa::history {
namespace {

// If the metadata store is nearly full, one trim leaves this share of the holds. The step is small, because the store
// shrinks only after the next collection.
constexpr std::uint64_t left_percent_for_metadata = 99;
// One commit ends a quarter of the holds that would suffice at the average size, because the oldest may be larger.
constexpr std::uint64_t estimate_divisor = 4;

std::vector<LimitUse> only_near(std::vector<LimitUse> uses) {
  std::erase_if(uses,
                [](const LimitUse& use) { return use.used == 0 || use.used < percent_of(use.limit, warning_percent); });
  return uses;
}

}  // namespace

std::string LimitUse::describe() const {
  if (kind == Kind::disk) return "the disk of a node is nearly full";
  if (kind == Kind::metadata) return "the metadata store is nearly full";
  return fmt::format("the history of {} keeps {} {}, and its limit is {}", group.empty() ? "the registry" : group, used,
                     kind == Kind::bytes ? "bytes" : "changes", limit);
}

Result<std::vector<LimitUse>> near_limits_of(catalog::Snapshot& view, const std::string& group, const Terms& terms,
                                             const Settings& settings) {
  HANSA_TRY(const std::uint64_t bytes, catalog::Usage(view).kept_by(group));
  HANSA_TRY(const std::uint64_t changes, catalog::History(view).kept_weight(group));
  return only_near({{LimitUse::Kind::bytes, group, bytes, kept_bytes_limit(terms.quota)},
                    {LimitUse::Kind::changes, group, changes, settings.max_kept_changes}});
}

Result<std::vector<LimitUse>> near_shared_limits(catalog::Snapshot& view, const Settings& settings,
                                                 const Shortage& shortage) {
  HANSA_TRY(const std::uint64_t changes, catalog::History(view).kept_weight(""));
  std::vector<LimitUse> uses = {
      {LimitUse::Kind::changes, "", changes, percent_of(settings.max_kept_changes, 100 * groups_at_kept_limit)}};
  if (shortage.metadata)
    uses.push_back({LimitUse::Kind::metadata, "", changes, percent_of(changes, left_percent_for_metadata)});
  // Bytes that wait for collection count as freed. Otherwise each trim would release the same amount again.
  HANSA_TRY(const catalog::Space space, catalog::Usage(view).space_of(""));
  if (shortage.disk_bytes > space.waiting) {
    const std::uint64_t to_free = std::min(space.kept, shortage.disk_bytes - space.waiting);
    uses.push_back({LimitUse::Kind::disk, "", space.kept, space.kept - to_free});
  }
  return only_near(std::move(uses));
}

Result<std::vector<std::string>> entries_to_end(catalog::Snapshot& view, const LimitUse& reached,
                                                const Settings& settings) {
  using Kind = LimitUse::Kind;
  HANSA_TRY(const std::uint64_t changes, catalog::History(view).kept_weight(reached.group));
  HANSA_TRY(const std::uint64_t bytes, catalog::Usage(view).kept_by(reached.group));
  const bool in_bytes = reached.kind == Kind::bytes || reached.kind == Kind::disk;
  const bool is_shortage = reached.kind == Kind::disk || reached.kind == Kind::metadata;
  const std::uint64_t used = in_bytes ? bytes : changes;
  const std::uint64_t target = is_shortage ? reached.limit : percent_of(reached.limit, shortened_percent);
  if (used <= target || changes == 0) return std::vector<std::string>();
  const std::uint64_t weight = in_bytes ? (used - target) / (used / changes + 1) / estimate_divisor : used - target;
  // The configured minimum applies to all groups. In one with a shorter time, the holds end by their age instead.
  HANSA_TRY(const catalog::Revision since, catalog::Holds(view).first_within(settings.minimum_time));
  HANSA_TRY(auto oldest,
            catalog::Holds(view).oldest(reached.group, since,
                                        std::clamp<std::uint64_t>(weight, 1, catalog::max_entries_per_commit)));
  return std::move(oldest.keys);
}

Result<catalog::Plan> plan_shortening(const catalog::Planning& planning, const LimitUse& reached,
                                      std::span<const std::string> keys, bool announce) {
  HANSA_TRY(catalog::Plan plan, reached.kind == LimitUse::Kind::metadata
                                    ? plan_drop_entries(planning, keys, catalog::Dropping::old_entries)
                                    : plan_release_entries(planning, keys));
  if (announce) {
    add_activity(planning, {{}, std::string(shortening_action), reached.group, "the oldest images", reached.describe()},
                 plan);
  }
  return plan;
}

}  // namespace hansa::history
