#include "registry/maintenance/retention/retention_scan.h"

#include <fmt/core.h>

#include <initializer_list>
#include <limits>
#include <utility>

#include "base/mutant.h"
#include "base/oci/import_tag.h"
#include "catalog/records/backup_records.h"
#include "registry/maintenance/stats/counters.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t page_rows = 1000;  // Rows that one read transaction examines, so that it stays short (T7).

Error too_many(const oci::RepositoryName& name) {
  return make_error(
      ErrorCode::too_many,
      fmt::format("repository {} has more than {} tags or untagged manifests, which is too many for retention",
                  name.text(), max_scanned));
}

// A repository's pull statistics, if any, and the current time on the GC clock.
struct Pulls {
  std::optional<catalog::StatsRecord> record;
  std::int64_t now_ms = 0;
  bool complete = false;  // Whether pulls have been counted for long enough that their absence is meaningful.

  // Sets the pull fields of a candidate from the most recent pull of any of `references`.
  void apply_to(const PullTimes& times, std::initializer_list<std::string> references, Candidate& candidate) const {
    for (const std::string& reference : references) {
      const LastPull last = times.of(reference);
      if (!last.measured_ms) continue;
      const io::Duration recorded_ago = std::chrono::milliseconds(now_ms - *last.measured_ms);
      const io::Duration ago = std::max(io::Duration::zero(), recorded_ago - max_report_delay);
      if (candidate.pulled_ago && std::pair(*candidate.pulled_ago, last.wall_ms) < std::pair(ago, candidate.pulled_ms))
        continue;
      candidate.pulled_ago = ago;
      candidate.pulled_ms = last.wall_ms;
    }
    candidate.pulls_known = complete || candidate.pulled_ms != 0;
  }
};

Result<Pulls> read_pulls(catalog::Catalog& catalog, const oci::RepositoryName& name) {
  HANSA_TRY(auto view, catalog.snapshot());
  Pulls pulls;
  HANSA_TRY(pulls.now_ms, view.measured_now());
  if (mutant(Mutant::retention_by_wall_clock)) {
    const auto wall = catalog.wall_time().time_since_epoch();
    pulls.now_ms = io::milliseconds_in(wall);
  }
  HANSA_TRY(auto stored, view.stats(name));
  if (stored) pulls.record = std::move(stored->record);
  HANSA_TRY(const auto repository, view.repository(name));
  if (repository) {
    HANSA_TRY(const std::int64_t age, view.measured_age(repository->create));
    pulls.complete = std::chrono::milliseconds(age) >= pull_history_warmup;
  }
  return pulls;
}

class TagScan {
 public:
  TagScan(const oci::RepositoryName& name, const RetentionPolicy& policy, io::Duration grace, const Pulls& pulls)
      : name_(name), policy_(policy), grace_(grace), pulls_(pulls), times_(pulls.record ? &*pulls.record : nullptr) {}

  Result<void> add(catalog::Snapshot& view, catalog::TagDetail entry) {
    const catalog::Revision pushed = entry.record.pushed_at(entry.mod);
    HANSA_TRY(std::int64_t age, view.measured_age(pushed));
    if (mutant(Mutant::retention_by_wall_clock)) age = pulls_.now_ms - entry.record.pushed_ms;
    const io::Duration ago = std::chrono::milliseconds(age);
    if (const auto subject = subject_in_tag(entry.tag.text()))
      return add_referrer_tag(view, std::move(entry), *subject, ago);
    if (policy_.keep_tags.empty() || entry.tag == oci::import_tag(entry.record.digest)) return {};
    Candidate candidate{.name = entry.tag.text(), .pushed_ago = ago, .pulled_ago = {}, .pulled_ms = 0, .mod = pushed};
    candidate.rank = catalog::restored_rank(entry.record);
    // Many clients resolve a tag with HEAD and then pull by digest.
    pulls_.apply_to(times_, {":" + entry.tag.text(), entry.record.digest.text()}, candidate);
    candidates_.push_back(std::move(candidate));
    tags_.push_back({{std::move(entry.tag), entry.mod}, std::move(entry.record.digest), {}});
    return {};
  }

  std::vector<Expiring> decide() && {
    const auto decisions = decide_tags(policy_.keep_tags, candidates_);
    for (std::size_t i = 0; i < decisions.size(); ++i) {
      if (decisions[i].keep) continue;
      tags_[i].reason = decisions[i].reason;
      expiring_.push_back(std::move(tags_[i]));
    }
    return std::move(expiring_);
  }

  std::size_t size() const { return candidates_.size() + expiring_.size(); }

 private:
  Result<void> add_referrer_tag(catalog::Snapshot& view, catalog::TagDetail entry, const oci::Digest& subject,
                                io::Duration ago) {
    if (!policy_.delete_referrers || ago < grace_) return {};
    HANSA_TRY(const auto present, view.manifest(name_, subject));
    if (present) return {};
    expiring_.push_back(
        {{std::move(entry.tag), entry.mod, subject}, std::move(entry.record.digest), "its subject no longer exists"});
    return {};
  }

  const oci::RepositoryName& name_;
  const RetentionPolicy& policy_;
  const io::Duration grace_;
  const Pulls& pulls_;
  const PullTimes times_;
  std::vector<Candidate> candidates_;
  std::vector<Expiring> tags_;  // Parallel to `candidates_`.
  std::vector<Expiring> expiring_;
};

}  // namespace

Result<std::vector<Expiring>> expiring_tags(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const RetentionPolicy& policy, io::Duration grace) {
  HANSA_TRY(const Pulls pulls, read_pulls(catalog, name));
  TagScan scan(name, policy, grace, pulls);
  std::string after;
  while (true) {
    HANSA_TRY(auto view, catalog.snapshot());
    HANSA_TRY(auto page, view.tag_details(name, after, page_rows));
    const bool last = page.size() < page_rows;
    if (!page.empty()) after = page.back().tag.text();
    for (catalog::TagDetail& entry : page) HANSA_CHECK(scan.add(view, std::move(entry)));
    if (scan.size() > max_scanned) return too_many(name);
    if (last) return std::move(scan).decide();
  }
}

Result<std::set<oci::Digest>> kept_untagged(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const KeepRules& rules, const catalog::SweepAge& grace) {
  HANSA_TRY(const Pulls pulls, read_pulls(catalog, name));
  const PullTimes times(pulls.record ? &*pulls.record : nullptr);
  // Select only manifests without a subject.
  catalog::SweepRules old;
  old.age.ticks = std::numeric_limits<std::uint64_t>::max();
  old.manifest_age = grace;
  old.referrers = catalog::SweepReferrers::none;
  std::optional<catalog::SweepCursor> cursor = catalog::SweepCursor{catalog::SweepKind::manifest, {}, 0};
  std::vector<Candidate> candidates;
  std::vector<oci::Digest> digests;
  while (cursor && cursor->kind == catalog::SweepKind::manifest) {
    HANSA_TRY(auto view, catalog.snapshot());
    // While references are missing, the scan finds no candidates, but manifests could become removable before the sweep
    // runs.
    HANSA_TRY(const auto repository, view.repository_state(name));
    if (repository && repository->unloaded > 0) {
      return make_error(ErrorCode::unavailable, "references of repository " + name.text() + " are not loaded yet");
    }
    HANSA_TRY(auto page, view.sweep_candidates(name, old, *cursor, page_rows));
    cursor = page.next;
    for (const catalog::SweepItem& item : page.items) {
      if (item.kind != catalog::SweepKind::manifest) continue;
      HANSA_TRY(const auto state, view.manifest_record(name, item.digest));
      if (!state) continue;
      const catalog::Revision pushed = state->record.pushed_at(state->mod);
      HANSA_TRY(const std::int64_t age, view.measured_age(pushed));
      HANSA_TRY(const bool is_child, view.was_child(name, item.digest));
      Candidate candidate{.name = item.digest.text(),
                          .pushed_ago = std::chrono::milliseconds(age),
                          .pulled_ago = {},
                          .pulled_ms = 0,
                          .mod = pushed,
                          .is_child = is_child,
                          .rank = catalog::restored_rank(state->record)};
      pulls.apply_to(times, {candidate.name}, candidate);
      candidates.push_back(std::move(candidate));
      digests.push_back(item.digest);
    }
    if (candidates.size() > max_scanned) return too_many(name);
  }
  const auto decisions = decide_untagged(rules, candidates);
  std::set<oci::Digest> kept;
  for (std::size_t i = 0; i < decisions.size(); ++i) {
    if (decisions[i].keep) kept.insert(digests[i]);
  }
  return kept;
}

}  // namespace hansa::maintenance
