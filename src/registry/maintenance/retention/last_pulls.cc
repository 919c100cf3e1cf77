#include "registry/maintenance/retention/last_pulls.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "catalog/query/pulls.h"
#include "catalog/records/backup_records.h"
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
