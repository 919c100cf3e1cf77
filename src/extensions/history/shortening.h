// Ends the oldest holds before their time when a limit is reached, but none within the minimum time (ADR 65).
//
// The functions follow the rules of catalog/plan/plan.h. Each commit is chosen from the present amounts, so nodes that
// shorten the same history at once end no more holds than one of them would.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "extensions/history/limits.h"
#include "extensions/history/owners.h"

namespace hansa::history {

// A limit of the history, and how much of it is used.
struct LimitUse {
  enum class Kind : std::uint8_t { bytes, changes, disk, metadata };
  Kind kind = Kind::bytes;
  std::string group;  // Empty for the whole registry.
  std::uint64_t used = 0;
  std::uint64_t limit = 0;

  bool is_reached() const { return used >= limit; }
  std::string describe() const;  // Returns a sentence for the log and for users.
};

// Return the limits that are used to warning_percent or more, of one group and of the registry as a whole.
Result<std::vector<LimitUse>> near_limits_of(catalog::Snapshot& view, const std::string& group, const Terms& terms,
                                             const Settings& settings);
Result<std::vector<LimitUse>> near_shared_limits(catalog::Snapshot& view, const Settings& settings,
                                                 const Shortage& shortage);

// Returns the keys of the next entries whose holds end because `reached` was reached, or none if that is enough.
Result<std::vector<std::string>> entries_to_end(catalog::Snapshot& view, const LimitUse& reached,
                                                const Settings& settings);
// Ends their holds. With `announce`, the commit also has an entry "history_shortened".
Result<catalog::Plan> plan_shortening(const catalog::Planning& planning, const LimitUse& reached,
                                      std::span<const std::string> keys, bool announce);

}  // namespace hansa::history
