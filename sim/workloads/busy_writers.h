// The additional clients of `--busy`. They push in bursts that meet at one link, one tag or the last bytes of a quota,
// so that nodes share commits (ADR 46). They have their own repositories and random stream, and check that
// - no two pushes with If-Match replace the same digest,
// - every member shows an acknowledged digest, and no longer shows a value of the tag from an earlier burst,
// - the acknowledged images fit the quota of their repository or namespace.
//
// Thread safety: use it only from the world's thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "sim/sim_members.h"

namespace hansa::sim {

// The first has the tag and a distant quota. The second has a small quota, and the others share one.
inline constexpr std::string_view busy_repositories[] = {"hot/app", "full/app", "capped/a", "capped/b"};

void add_quotas(node::Options& options);

// REQUIRES: the members' GC grace period is at least `grace`, and their metadata is not restored from a backup.
io::Task<void> run_busy_writers(World& world, SimMembers& members, io::Duration grace,
                                std::function<void(const std::string&)> violation);

}  // namespace hansa::sim
