// The decisions of periodic sync, as pure functions: when a round is due, which node does which part of it, and how
// their reports add up in the record sync/<id>. A *round* is one pass over all selected repositories of an upstream.
// See docs/design/periodic-sync.md.
#pragma once

#include <bitset>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/oci/name.h"
#include "catalog/plan/plan.h"
#include "extensions/mirror/periodic/answers.h"
#include "extensions/mirror/settings.h"

namespace hansa::mirror::periodic {

// The repositories of an upstream are divided into this many shards. It is part of the stored format.
inline constexpr std::size_t shard_count = 64;
using Shards = std::bitset<shard_count>;

// The wait after a round with a temporary failure. It doubles with each such round in a row, up to the poll interval.
inline constexpr io::Duration first_retry_delay = std::chrono::seconds(30);
// Temporary failures are a problem once this many rounds in a row have had one.
inline constexpr std::uint64_t retries_before_problem = 3;

struct RoundRecord {
  std::uint64_t number = 0;                   // Of the running or next round.
  Shards done;                                // Of the running round.
  std::optional<answers::SyncRound> running;  // Set by the first report of a round.
  std::optional<answers::SyncRound> last;
  std::uint64_t retries = 0;    // Consecutive rounds, up to `last`, that had a temporary failure.
  std::int64_t expires_ms = 0;  // After this time, a report for another upstream may delete this record.
  // The part of `done` that Tally::used_entries covers. A node of format 1 drops both when it reports.
  Shards judged = {};
};

// What one node has done in one round since its previous report.
struct RoundReport {
  std::optional<std::uint64_t> number;  // Unset for a run of all shards, which ends any round and has only `common`.
  std::int64_t started_ms = 0;
  std::map<std::size_t, Tally> shards = {};
  Tally common = {};  // What belongs to no shard, such as a failure to list the catalog.
  IdleFailures if_idle = {};
};

// Returns the key of the upstream's record. It changes with every setting that affects what is copied, so that new
// settings start a round at once, and nodes with different settings never take each other's work for their own.
std::string round_key(const Upstream& upstream);

std::size_t shard_of(const oci::RepositoryName& remote);
// Returns the shards of `self` by rendezvous hashing. The loss of a node moves only that node's shards.
Shards shards_of_node(const std::string& key, const std::string& self, const std::vector<std::string>& peers);

// Returns the time between the end of the last round and the start of the next.
io::Duration round_delay(const RoundRecord& record, io::Duration interval);
// Returns true if round `record.number` has begun or should begin.
bool is_due(const RoundRecord& record, io::Duration interval, std::int64_t now_ms);

// Marks the report's shards as done and adds their tallies, ignoring those that were done before. The last shard ends
// the round. Returns nullopt if the report belongs to another round or has no new shard.
std::optional<RoundRecord> merge_report(RoundRecord record, const RoundReport& report, std::int64_t now_ms);

// Returns the default value if the record is absent or malformed, because a repeated round does no harm.
Result<RoundRecord> read_round(catalog::Snapshot& view, const std::string& key);
// Returns true if any round has ended without a temporary failure.
inline bool has_completed_round(const RoundRecord& record) {
  return record.number > record.retries;
}
// Returns the text of the problem `mirror_failing` if the last round has a failure that lasts, or empty text.
std::string problem_of(const RoundRecord& record, const std::string& upstream);
// Commits merge_report() and deletes some expired records. It may be repeated.
Result<catalog::Plan> plan_report(const catalog::Planning& planning, const std::string& key, io::Duration interval,
                                  const RoundReport& report);

}  // namespace hansa::mirror::periodic
