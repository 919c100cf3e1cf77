#include "cluster/managed_etcd/space_plan.h"

#include <algorithm>

namespace hansa::managed_etcd {
namespace {

using meta::etcd::percent_of;

constexpr int pause_per_reclaim = 4;
// A voter that is absent for less may be defragmenting, on the request of a node that has stopped since.
constexpr io::Duration longest_expected_pause = std::chrono::minutes(2);

}  // namespace

io::Duration copy_allowance(std::uint64_t file) {
  return std::chrono::seconds(file / min_copy_rate);
}

std::uint64_t snapshots_to_keep(std::uint64_t size) {
  return std::clamp(kept_snapshot_bytes / std::max<std::uint64_t>(size, 1), min_kept_snapshots, max_kept_snapshots);
}

meta::etcd::DatabaseSize largest_size(std::span<const VoterSize> voters) {
  meta::etcd::DatabaseSize out;
  for (const VoterSize& voter : voters) {
    out = {.file = std::max(out.file, voter.size.file),
           .used = std::max(out.used, voter.size.used),
           .no_space = out.no_space || voter.size.no_space,
           .revision = std::max(out.revision, voter.size.revision)};
  }
  return out;
}

bool is_compaction_due(const meta::etcd::DatabaseSize& size, std::uint64_t quota, const LastReclaim& last) {
  if (size.used < percent_of(quota, compact_percent)) return false;
  // Compact half way to the next threshold, so that old values alone never reach it. For example, if the last run left
  // 64% and pushes stop at 80%, the next one is due at 72%.
  const std::uint64_t warning = percent_of(quota, meta::etcd::warning_percent);
  const std::uint64_t next = last.used < warning ? warning : percent_of(quota, meta::etcd::push_percent);
  const std::uint64_t min_growth = percent_of(quota, min_growth_percent);
  if (size.used >= std::max(last.used + min_growth, (last.used + next) / 2)) return true;
  if (size.used < warning) return false;
  // A removal frees much and writes little, so growth does not show it.
  const bool blocked = size.used >= percent_of(quota, meta::etcd::resume_percent);
  if (!last.removals || (!blocked && last.freed < min_growth)) return last.age >= idle_reclaim_pause;
  return last.age >= std::clamp(pause_per_reclaim * last.took, min_reclaim_pause, max_reclaim_pause);
}

// Compaction frees only whole pages, so a large file is defragmented even if most of it seems to be in use.
std::vector<std::string> voters_to_defragment(std::span<const VoterSize> voters, std::uint64_t quota, bool compacted) {
  std::vector<std::string> out;
  for (const bool leader : {false, true}) {
    for (const VoterSize& voter : voters) {
      const bool large = compacted && voter.size.file >= percent_of(quota, defragment_percent);
      const bool sparse =
          voter.size.file >= percent_of(quota, compact_percent) && voter.size.used < voter.size.file / 2;
      if (voter.leader == leader && (large || sparse)) out.push_back(voter.endpoint);
    }
  }
  return out;
}

// The pause may cost the quorum while a voter is down. That is accepted if writes have stopped anyway, because the
// voter cannot be replaced without them.
bool may_pause_voter(std::span<const VoterSize> voters, std::uint64_t quota, io::Duration absent_for) {
  if (std::ranges::all_of(voters, &VoterSize::responding)) return true;
  return absent_for >= longest_expected_pause &&
         largest_size(voters).file >= percent_of(quota, meta::etcd::cleanup_percent);
}

bool may_disarm(const meta::etcd::DatabaseSize& size, std::uint64_t quota) {
  return size.no_space && size.file < percent_of(quota, disarm_percent);
}

}  // namespace hansa::managed_etcd
