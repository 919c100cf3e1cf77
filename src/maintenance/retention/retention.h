// Retention: which tags and untagged manifests of a repository are kept, by the rules of zot's `storage.retention`.
//
//   - The first policy with a matching pattern decides; where none matches, every tag stays.
//   - With `keep_tags`, a tag belongs to the first entry whose patterns match it, and one that belongs to none goes.
//     In an entry any of its rules keeps a tag; one without rules keeps all of its tags.
//   - What is counted ranks by the slow clock and then by revisions, so no wall clock decides (P10); what nobody pulled
//     ranks last, and stays while its repository is new here. Tags of one pulled manifest count as one.
//
// Pure: decisions about what the caller read. Values are immutable and thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "catalog/records/member_records.h"
#include "io/time.h"
#include "oci/digest.h"
#include "oci/glob.h"
#include "oci/name.h"

namespace re2 {
class RE2;
}

namespace hansa::maintenance {

inline constexpr std::size_t max_tag_pattern = 1024;  // bytes

// A regular expression in Go's syntax (RE2) that may match anywhere in a tag.
class TagPattern {
 public:
  // invalid(config): not an expression, or over max_tag_pattern.
  static Result<TagPattern> compile(std::string_view text);
  bool matches(std::string_view tag) const;
  const std::string& text() const { return text_; }

 private:
  std::string text_;
  std::shared_ptr<const re2::RE2> expression_;
};

struct KeepRules {
  std::vector<TagPattern> patterns;  // of tags; none: all
  std::size_t most_recently_pushed = 0;
  std::size_t most_recently_pulled = 0;
  std::optional<io::Duration> pushed_within;
  std::optional<io::Duration> pulled_within;  // or pushed
  bool applies_to(std::string_view tag) const;
  bool unconditional() const;  // no rule but the patterns
};

struct RetentionPolicy {
  std::vector<oci::Glob> repositories;
  bool delete_referrers = false;
  bool delete_untagged = true;
  std::vector<KeepRules> keep_tags;
  std::optional<KeepRules> keep_untagged;
  bool applies_to(const oci::RepositoryName& name) const;
};

struct Retention {
  bool dry_run = false;
  std::vector<RetentionPolicy> policies;
  const RetentionPolicy* policy_of(const oci::RepositoryName& name) const;  // null: none
};

// What is pulled seldom was not pulled here yet, and whoever moves over brings no counts along: for so long after a
// repository came here, that nobody pulled something is no ground to remove it.
inline constexpr io::Duration pulls_tell_after = std::chrono::hours(30 * 24);

struct Candidate {
  std::string name;                        // tag, or digest's text
  io::Duration pushed_ago{};               // at least; see catalog::measured_since
  std::optional<io::Duration> pulled_ago;  // at least; zero: nobody knows the order of these yet; empty: never pulled
  std::int64_t pulled_ms = 0;              // wall time: an order within one tick
  bool pulls_known = true;                 // false: not pulled here, which says nothing yet (pulls_tell_after)
  catalog::Revision mod = 0;               // of the push
  bool part = false;                       // of an image that is gone: takes no place where a rule counts images
};

struct Decision {
  bool keep = true;
  std::string reason;  // for the log, in one phrase
};

// One decision for each candidate.
std::vector<Decision> decide_tags(const std::vector<KeepRules>& keep, const std::vector<Candidate>& tags);
std::vector<Decision> decide_untagged(const KeepRules& keep, const std::vector<Candidate>& manifests);

// How many of so many expiring tags are removed before the policy is asked again, for what is kept may have changed: a
// part of them, so that looking through a huge repository again and again does not take longer than removing.
std::size_t tags_of_round(std::size_t expiring);

// When a reference (a digest's text, or ":" + tag) was pulled. The record holds a limited number of them: where
// some were forgotten, one that is absent counts as pulled when the newest of those was, so that nothing goes by that.
struct LastPull {
  std::optional<std::int64_t> measured_ms;
  std::int64_t wall_ms = 0;
};
class PullTimes {
 public:
  explicit PullTimes(const catalog::StatsRecord* stats);  // null: nothing was pulled; outlived by it
  LastPull of(const std::string& reference) const;

 private:
  const catalog::StatsRecord* stats_;
  std::optional<std::int64_t> forgotten_;  // StatsRecord::forgotten_ms
};

// The subject of a tag that names it, as cosign writes signatures and attestations and clients fall back for referrers:
// "sha256-<hex>", "sha256-<hex>.sig". They live and die with the subject and are no candidates.
std::optional<oci::Digest> subject_in_tag(std::string_view tag);

}  // namespace hansa::maintenance
