// Decides, as pure functions, when the managed etcd is compacted, defragmented and disarmed. Compaction frees old
// values inside the database file, and defragmentation shrinks the file. Disarming clears the alarm NOSPACE, with which
// etcd refuses writes once the file has reached its quota. Sizes and quotas are in bytes.
//
// etcd keeps replaced and deleted values for a day. Compacting earlier frees them, but makes every member that is
// behind reload its view. So it happens only while space is short, and only if there may be something to free.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "store/meta/etcd/space.h"

namespace hansa::managed_etcd {

// Percentages of the quota.
inline constexpr std::uint64_t compact_percent = 50;     // Compaction needs this much in use.
inline constexpr std::uint64_t defragment_percent = 70;  // A smaller file is defragmented only if half of it is free.
inline constexpr std::uint64_t disarm_percent = 98;      // NOSPACE is cleared only for a smaller file.
inline constexpr std::uint64_t min_growth_percent = 2;   // A smaller change is not worth a compaction.

// The pause after a run is a multiple of its duration, within these bounds.
inline constexpr io::Duration min_reclaim_pause = std::chrono::seconds(3);
inline constexpr io::Duration max_reclaim_pause = std::chrono::minutes(2);
// The pause between runs while the use stays above meta::etcd::warning_percent and a run is unlikely to free much.
inline constexpr io::Duration idle_reclaim_pause = std::chrono::hours(1);

// Returns the time that a deadline gains for work that copies a whole database file, such as a defragmentation or the
// transfer to a new voter. For example, 8 GiB add 17 minutes.
inline constexpr std::uint64_t min_copy_rate = 8 * MiB;  // Per second.
io::Duration copy_allowance(std::uint64_t file);

// Returns how many periodic snapshots of this size a member keeps on the disk that also has its blobs.
inline constexpr std::uint64_t min_kept_snapshots = 2;
inline constexpr std::uint64_t max_kept_snapshots = 24;
inline constexpr std::uint64_t kept_snapshot_bytes = 16 * GiB;
std::uint64_t snapshots_to_keep(std::uint64_t size);

struct VoterSize {
  std::string endpoint;
  bool responding = false;
  bool leader = false;
  meta::etcd::DatabaseSize size = {};
};
// Returns the largest figures of the voters.
meta::etcd::DatabaseSize largest_size(std::span<const VoterSize> voters);

// The last run, which is a compaction and the defragmentation after it.
struct LastReclaim {
  std::uint64_t used = 0;   // The fewest bytes that have been in use since.
  std::uint64_t freed = 0;  // In bytes.
  io::Duration took{};      // The duration of the run.
  io::Duration age{};       // The time since it ended.
  bool removals = false;    // Content has been removed since it began.
};
// Returns true if the use has grown half way from `last.used` to the next threshold, which is the warning or else the
// limit for pushes. For example, if the last run left 64% and pushes stop at 80%, the next one is due at 72%. Above the
// warning, a run is also due after one of the pauses above. None is due below compact_percent.
bool is_compaction_due(const meta::etcd::DatabaseSize& size, std::uint64_t quota, const LastReclaim& last);

// Returns the endpoints to defragment, with the leader's last. Unless etcd was just `compacted`, those are only the
// files of which half is free.
std::vector<std::string> voters_to_defragment(std::span<const VoterSize> voters, std::uint64_t quota, bool compacted);
// Returns true if a voter may stop serving for a defragmentation, which normally requires that all voters respond. If
// one has not responded for `absent_for`, the pause may cost the quorum. It is then allowed only after two minutes, and
// only if the file is so large that writes have stopped anyway.
bool may_pause_voter(std::span<const VoterSize> voters, std::uint64_t quota, io::Duration absent_for);
bool may_disarm(const meta::etcd::DatabaseSize& size, std::uint64_t quota);

}  // namespace hansa::managed_etcd
