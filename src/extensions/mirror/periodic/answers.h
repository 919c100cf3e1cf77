// The answers about periodic sync. See base/answer.h. Times are milliseconds since the epoch on the wall clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "extensions/mirror/periodic/report.h"

namespace hansa::answers {

// The stored record of a round has these fields too.
struct SyncRound {
  std::int64_t started_ms = 0;
  std::int64_t finished_ms = 0;
  mirror::periodic::Tally tally;
};
void for_fields(Is<SyncRound> auto& round, auto field) {
  field("startedMs", round.started_ms);
  field("finishedMs", round.finished_ms, {"For an unfinished round, the time of its latest report."});
  for_fields(round.tally, field);
}

struct Upstream {
  std::string name;
  bool on_demand = false;
  std::int64_t poll_interval_ms = 0;
  std::optional<SyncRound> last;
  std::optional<SyncRound> running;
  std::int64_t next_ms = 0;
  mirror::periodic::Usage usage;
  std::vector<std::string> pauses;
};
void for_fields(Is<Upstream> auto& upstream, auto field) {
  field("name", upstream.name);
  field("onDemand", upstream.on_demand);
  field("pollIntervalMs", upstream.poll_interval_ms, {"0 without periodic sync."});
  field("last", upstream.last, {"The latest finished round."});
  field("running", upstream.running, {"The reported part of a round that is due or has begun."});
  field("nextMs", upstream.next_ms, {"The Unix time of the next round. 0 while one is running."});
  field("usage", upstream.usage);
  field("pauses", upstream.pauses, {"Why this node holds back requests to the upstream."});
}

struct SyncStatus {
  static constexpr const char* about = "One entry for each upstream.";
  std::vector<Upstream> upstreams;
  std::vector<std::string> skips;
};
void for_fields(Is<SyncStatus> auto& status, auto field) {
  field("upstreams", status.upstreams);
  field.sparse("skips", status.skips,
               {"What on-demand rules leave out, and which tags and images are no longer updated or keep failing."});
}

struct SyncProgress {
  static constexpr const char* about = "The progress of runSync.";
  std::uint64_t permille = 0;
  std::uint64_t tags = 0;
  std::uint64_t fetched_bytes = 0;
  std::string current = {};
};
void for_fields(Is<SyncProgress> auto& self, auto field) {
  field("permille", self.permille);
  field("tags", self.tags);
  field("fetchedBytes", self.fetched_bytes);
  field("current", self.current);
}

}  // namespace hansa::answers
