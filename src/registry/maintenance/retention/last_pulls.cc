#include "registry/maintenance/retention/last_pulls.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/mutant.h"
#include "catalog/plan/format_plan.h"
#include "catalog/query/pulls.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/format_record.h"
#include "registry/maintenance/stats/counters.h"

namespace hansa::maintenance {

Result<LastPulls> LastPulls::read(catalog::Snapshot& view, const oci::RepositoryName& name) {
  LastPulls out;
  out.name_ = name;
  HANSA_TRY(out.now_ms_, view.measured_now());
  HANSA_TRY(out.pulls_, catalog::committed_pulls(view, name));
  HANSA_TRY(const auto repository, view.repository(name));
  if (repository) {
    HANSA_TRY(const std::int64_t age, view.measured_age(repository->create));
    out.complete_ = std::chrono::milliseconds(age) >= pull_history_warmup;
  }
  HANSA_TRY(const auto stats, view.stats(name));
  out.has_site_pulls_ = stats && stats->record.has_site_pulls;
  if (!stats || stats->record.forgotten_ms == 0) return out;
  out.eviction_ = Eviction{.until = std::numeric_limits<catalog::Revision>::max()};
  HANSA_TRY(const std::uint32_t format, catalog::format_of(view));
  if (format < catalog::pull_pages_format) return out;
  HANSA_TRY(out.eviction_->until, view.mod_of(catalog::format_key));
  // A restored backup and a new cluster write the format before the content, and the statistics at about the same time.
  out.eviction_->until = std::max(out.eviction_->until, stats->create);
  HANSA_TRY(const std::int64_t age, view.measured_age(out.eviction_->until));
  out.eviction_->ago = out.age_of({.measured_ms = out.now_ms_ - age});
  return out;
}

io::Duration LastPulls::age_of(const catalog::PullCount& pull) const {
  const io::Duration recorded_ago = std::chrono::milliseconds(now_ms_ - pull.measured_ms);
  return std::max(io::Duration::zero(), recorded_ago - max_report_delay);
}

void LastPulls::take_if_later(const std::string& reference, Candidate& candidate) const {
  const auto found = pulls_.find(catalog::pull_id(reference));
  if (found == pulls_.end() || mutant(Mutant::last_pull_ignored)) return;
  const io::Duration ago = age_of(found->second);
  const std::int64_t wall_ms = found->second.last_ms;
  if (candidate.pulled_ago && std::pair(*candidate.pulled_ago, wall_ms) < std::pair(ago, candidate.pulled_ms)) return;
  candidate.pulled_ago = ago;
  candidate.pulled_ms = wall_ms;
}

// A new tag of an old manifest, and an old tag that has moved, may have lost their pulls too.
Result<bool> LastPulls::may_be_evicted(catalog::Snapshot& view, const oci::Digest& digest, const oci::Tag* tag,
                                       catalog::Revision pushed) const {
  if (!eviction_) return false;
  if (pushed <= eviction_->until) return true;
  HANSA_TRY(const auto manifest, view.manifest(name_, digest));
  if (manifest && manifest->create <= eviction_->until) return true;
  if (tag == nullptr) return false;
  HANSA_TRY(const auto stored, view.tag_record(name_, *tag));
  return stored && stored->create <= eviction_->until;
}

Result<void> LastPulls::describe(catalog::Snapshot& view, const oci::Digest& digest, const oci::Tag* tag,
                                 Candidate& candidate) const {
  candidate.manifest = digest;
  candidate.has_site_pulls = has_site_pulls_;
  // Many clients resolve a tag with HEAD and then pull by digest.
  take_if_later(digest.text(), candidate);
  if (tag != nullptr) take_if_later(":" + tag->text(), candidate);
  candidate.pulls_known = complete_ || candidate.pulled_ms != 0;
  if (const auto any = pulls_.find(std::string(catalog::any_reference)); any != pulls_.end()) {
    candidate.maybe_pulled_ago = age_of(any->second);
  }
  // The pulls between a backup and its restore are unknown, and the age of a restored push begins at the restore.
  if (candidate.mod == catalog::restored_revision) {
    candidate.maybe_pulled_ago = std::min(candidate.maybe_pulled_ago, candidate.pushed_ago);
  }
  if (!candidate.pulled_ago) {
    HANSA_TRY(const bool evicted, may_be_evicted(view, digest, tag, candidate.mod));
    if (evicted) candidate.maybe_pulled_ago = std::min(candidate.maybe_pulled_ago, eviction_->ago);
  }
  if (pulls_.empty() || tag == nullptr) return {};
  HANSA_TRY(const auto listed, view.references(name_, digest));
  if (!listed) {
    candidate.child_pulled_ago = io::Duration::zero();  // The children are not loaded yet.
    return {};
  }
  for (const oci::Digest& child : listed->children) {
    const auto found = pulls_.find(catalog::pull_id(child.text()));
    if (found != pulls_.end()) candidate.child_pulled_ago = std::min(candidate.child_pulled_ago, age_of(found->second));
  }
  return {};
}

}  // namespace hansa::maintenance
