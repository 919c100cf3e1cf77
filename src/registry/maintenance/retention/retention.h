// Decides which tags and untagged manifests of a repository are kept, following the rules of zot's `storage.retention`.
//
//  - The first policy whose pattern matches the repository applies. If none matches, all tags are kept.
//  - If the policy has `keep_tags`, each tag belongs to the first entry whose patterns match it, and a tag that matches
//    no entry is removed. A tag is kept if any rule of its entry keeps it. An entry without rules keeps all its tags.
//  - An entry with `kinds` takes only the tags of those kinds, and counts each kind separately. A tag is kept if no
//    entry is for its kind, so a rule for charts never removes an image. zot has no kinds.
//  - Count rules rank by the GC clock and then by revision, so the wall clock cannot expire anything (P10). Content
//    that was never pulled is kept while its repository is new to this registry.
//  - A rule that keeps the N last pulled manifests also keeps the N last pushed, until `pull_history_warmup` has passed
//    and N others have been pulled since the push. The tags of one manifest count as one. zot counts only pulls.
//  - Tags from another registry may arrive in another order than they were pushed. A rule that keeps N tags then keeps
//    both the last N to arrive and the last N by their push times, so at most 2N. Rules by age go by the arrival.
//  - If the time of a push is a guess, only that time ranks the tag. Its removal waits for an owner's confirmation,
//    unless N other tags were built or pushed after it arrived.
//  - If a pull may have gone unrecorded, the content is kept as if it had been pulled, but uses none of the N places of
//    a count rule. For example, a count of 3 keeps the three last pulled tags, and also a tag that may have been pulled
//    after the third.
//
// Thread safety: the functions are pure, and the values may be shared between threads.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/oci/digest.h"
#include "base/oci/glob.h"
#include "base/oci/name.h"
#include "base/result.h"
#include "catalog/records/activity_records.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace re2 {
class RE2;
}

namespace hansa::maintenance {

inline constexpr std::size_t max_tag_pattern = 1024;  // The maximum length of a pattern in bytes.

// A regular expression in Go's syntax (RE2) that may match anywhere in a tag.
class TagPattern {
 public:
  // Fails with ErrorCode::invalid if `text` is not a valid expression or is longer than `max_tag_pattern`.
  static Result<TagPattern> compile(std::string_view text);
  bool matches(std::string_view tag) const;
  // Fails with ErrorCode::invalid if the characters or anchors of the expression certainly exclude every tag.
  Result<void> require_matchable() const;
  const std::string& text() const { return text_; }

 private:
  std::string text_;
  std::shared_ptr<const re2::RE2> expression_;
};

enum class ArtifactKind : std::uint8_t { image, chart, cache, other };
inline constexpr std::array<std::string_view, 4> artifact_kind_names = {"image", "chart", "cache", "other"};

// Decides by the artifact type, which is otherwise the type of the configuration. An index without one is an image,
// unless it is a build cache.
ArtifactKind artifact_kind_of(const catalog::ManifestRecord& manifest);

// One entry of keepTags, or keepUntagged. A count of 0 disables that rule.
struct KeepRules {
  std::vector<TagPattern> patterns;  // The tags that the entry applies to; empty means all.
  std::size_t most_recently_pushed = 0;
  std::size_t most_recently_pulled = 0;
  std::optional<io::Duration> pushed_within;
  std::optional<io::Duration> pulled_within;  // A push also counts as a pull.
  std::vector<ArtifactKind> kinds = {};       // Empty means all, counted together. Only for keepTags.
  bool takes(ArtifactKind kind) const;
  bool applies_to(std::string_view tag) const;
  bool unconditional() const;  // Returns true if the entry has no rules and so keeps every matching tag.
  bool depends_on_pulls() const { return most_recently_pulled != 0 || pulled_within; }
  // Returns true if a pattern that matches the tag sha256-<hex>[.suffix] spells out "sha256" or the suffix.
  // "^sha256-" and "imgpkg$" do, whereas ".*" and "^sha" were written for other tags.
  bool names_digest_tag(std::string_view tag) const;
};

struct RetentionPolicy {
  std::vector<oci::Glob> repositories;
  bool delete_referrers = false;
  // Applies only without `delete_referrers`. If true, a referrer such as a signature is removed if its subject was
  // removed from this repository. Other referrers stay, even if their subject is absent.
  bool referrers_follow_subject = false;
  bool delete_untagged = true;
  std::vector<KeepRules> keep_tags;
  std::optional<KeepRules> keep_untagged;
  bool applies_to(const oci::RepositoryName& name) const;
  // Returns the first entry of `keep_tags` for the tag, or null. Without `kind`, only the patterns decide.
  const KeepRules* rules_of(std::string_view tag, std::optional<ArtifactKind> kind = {}) const;
};

struct Retention {
  bool dry_run = false;
  std::vector<RetentionPolicy> policies;
  const RetentionPolicy* policy_of(const oci::RepositoryName& name) const;  // Returns null if no policy applies.
};

// For this long after a repository is created, a lack of pulls does not cause any removal. Rarely used content may
// not have been pulled yet, and a migration from another registry brings no pull counts. A new build
// likewise has this long to get its pulls.
inline constexpr io::Duration pull_history_warmup = std::chrono::hours(30 * 24);

// A tag or an untagged manifest that a policy is evaluated for.
struct Candidate {
  std::string name;           // The tag, or the digest as text.
  io::Duration pushed_ago{};  // A lower bound; see catalog::measured_since().
  // A lower bound; empty if never pulled. Zero means that the pull is too recent to be ranked reliably.
  std::optional<io::Duration> pulled_ago;
  std::int64_t pulled_ms = 0;  // Wall-clock time of the last pull, which orders pulls within one tick.
  bool pulls_known = true;     // False if it was never pulled but is within `pull_history_warmup`.
  catalog::Revision mod = 0;   // The revision of the push.
  bool is_child = false;       // True for a child of a deleted index, which count rules ignore.
  std::uint64_t rank = 0;      // See catalog::restored_rank().
  // True for a mirrored tag that is a version number. If K such tags are among the most recently pushed, the K highest
  // versions are kept instead, because a mirror may copy them in any order. For example, a count of 1 keeps 2.0 even if
  // 1.9 arrived later.
  bool is_version = false;
  bool ranks_last = false;  // If true, it counts as the oldest push, whatever `pushed_ago` says.
  oci::Digest manifest = {};
  // Lower bounds on the age of a pull that may have gone unrecorded, and of the last pull of a platform of this index.
  // The maximum means that there is no such pull.
  io::Duration maybe_pulled_ago = io::Duration::max();
  io::Duration child_pulled_ago = io::Duration::max();
  catalog::PushTime push_time = {};
  std::int64_t arrival_ms = 0;                             // By the wall clock.
  bool has_site_pulls = false;                             // See catalog::StatsRecord::has_site_pulls.
  std::optional<ArtifactKind> kind = ArtifactKind::image;  // A tag whose kind is unknown is kept.
};

struct Decision {
  bool keep = true;
  std::string reason;  // A short phrase for the log.
  bool waits = false;  // The removal depends on a guessed order, which an owner must confirm first.
};

// Return one decision per candidate, in the same order.
std::vector<Decision> decide_tags(const std::vector<KeepRules>& keep, const std::vector<Candidate>& tags);
std::vector<Decision> decide_untagged(const KeepRules& keep, const std::vector<Candidate>& manifests);

// Returns how many of `expiring` tags to remove before the policy is evaluated again, since its result may have
// changed. The number grows with `expiring`, so that rescanning a huge repository does not take longer than removing
// the tags.
std::size_t tags_of_round(std::size_t expiring);

}  // namespace hansa::maintenance
