// What periodic sync and eviction report to operators.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/json_fields.h"

namespace hansa::mirror::periodic {

inline constexpr std::size_t max_listed_failures = 10;
inline constexpr std::size_t max_failure_bytes = 400;  // Of one message.

// The result of syncing some repositories. It is both stored and part of the admin API.
struct Tally {
  std::uint64_t repositories = 0;
  std::uint64_t copied = 0;     // Tags for which something was stored, if only a new signature.
  std::uint64_t unchanged = 0;  // Tags.
  std::uint64_t skipped = 0;
  std::uint64_t failed = 0;  // Tags and lists.
  std::uint64_t fetched_bytes = 0;
  bool retry = false;
  std::vector<std::string> errors;  // The first max_listed_failures different ones, each as one line.
  std::vector<std::string> skips;   // Likewise for the names that belong to another source, with remedies.
  // These two are not part of the admin API.
  std::set<std::size_t> used_entries = {};  // The positions in `content` that have selected a tag, or may have.
  std::string reason = {};                  // Of the first failure, without the name of a repository.

  void add(const Tally& other);
  bool operator==(const Tally&) const = default;
};
void for_fields(Is<Tally> auto& tally, auto field) {
  field("repositories", tally.repositories);
  field("copied", tally.copied);
  field("unchanged", tally.unchanged);
  field("skipped", tally.skipped,
        {"Tags that onlySigned or retention excludes, that have another source, or whose type is unsupported."});
  field("failed", tally.failed);
  field("fetchedBytes", tally.fetched_bytes);
  field("retry", tally.retry, {"A failure may be temporary, so the next round comes early."});
  field("errors", tally.errors, {"Empty unless the caller may read every repository."});
  field.sparse("skips", tally.skips, {"The first names that the rule may not change."});
}

// The failures to count at the end of a round for the entries of `content` that were not used, by their positions.
using IdleFailures = std::map<std::size_t, Tally>;
Tally failures_of_idle_entries(const Tally& round, const IdleFailures& if_idle);

// The cached content of all configured upstreams that have one name.
struct Usage {
  std::uint64_t bytes = 0;  // Manifests and blobs. Each digest counts once.
  std::uint64_t manifests = 0;
  std::uint64_t limit = 0;
  std::uint64_t kept_bytes = 0;
  bool partial = false;
  bool limit_can_be_met() const { return limit == 0 || kept_bytes <= limit; }
};
void for_fields(Is<Usage> auto& usage, auto field) {
  field("bytes", usage.bytes);
  field("manifests", usage.manifests);
  field("limit", usage.limit, {"In bytes. 0 means none."});
  field("keptBytes", usage.kept_bytes, {"The content that eviction may not remove, as no rule can fetch it again."});
  field("partial", usage.partial, {"There are too many manifests, and only some were counted."});
  if constexpr (!field.reads) {
    const bool can_be_met = usage.limit_can_be_met();
    field("limitCanBeMet", can_be_met);
  }
}

// The state of a run that an operator started.
struct RunProgress {
  double fraction = 0;     // Of the whole work, from 0 to 1. It never decreases.
  std::uint64_t tags = 0;  // Finished.
  std::uint64_t fetched_bytes = 0;
  std::string current;  // The "repository:tag" that was started last.
};

}  // namespace hansa::mirror::periodic
