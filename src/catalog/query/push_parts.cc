#include "catalog/query/push_parts.h"

#include <algorithm>

#include "base/mutant.h"
#include "catalog/query/reachability.h"
#include "catalog/query/record_reads.h"

namespace hansa::catalog {
namespace {

// Returns the revision from which `item` counts as a possible part of a push, or 0 if it is none.
Result<Revision> possible_part_since(Snapshot& view, const oci::RepositoryName& name, const SweepItem& item) {
  // A record that cannot be read must remain removable.
  if (item.kind == SweepKind::tombstone) {
    const auto gone = view.tombstone(name, item.digest).value_or(std::nullopt);
    const bool collected = gone && gone->record.swept && gone->record.state == TombstoneState::recent;
    return collected ? gone->mod : Revision{0};
  }
  if (item.kind == SweepKind::link) {
    const auto link = view.link(name, item.digest).value_or(std::nullopt);
    if (!link || link->record.gone) return Revision{0};
    HANSA_TRY(const Revision released, Reachability(view).last_release(name, item.digest));
    return link->mod > released ? link->mod : Revision{0};
  }
  if (item.kind != SweepKind::manifest) return Revision{0};
  const auto manifest = view.manifest_record(name, item.digest).value_or(std::nullopt);
  if (!manifest) return Revision{0};
  HANSA_TRY(const bool is_part, is_possible_part(view, name, item.digest, *manifest));
  return is_part ? manifest->mod : Revision{0};
}

}  // namespace

Result<bool> is_possible_part(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                              const Stored<ManifestRecord>& manifest) {
  if (manifest.record.confirmed) return true;
  HANSA_TRY(const auto tags, view.tags_of(name, digest, 1));
  HANSA_TRY(const Revision released, Reachability(view).last_release(name, digest));
  return tags.empty() && manifest.mod > released;
}

Result<bool> running_push_may_need(Snapshot& view, const oci::RepositoryName& name, const SweepItem& item,
                                   const SweepRules& rules) {
  HANSA_TRY(const auto push, find_record<RunningPushRecord>(view, keys::running_push(name)));
  if (!push || mutant(Mutant::running_push_ages)) return false;
  SweepAge pause = rules.age;
  if (item.kind == SweepKind::manifest) pause.measured_ms = std::min(pause.measured_ms, rules.manifest_age.measured_ms);
  HANSA_TRY(const bool has_ended, view.is_aged(push->last_arrival, pause));
  if (has_ended) return false;
  HANSA_TRY(const Revision since, possible_part_since(view, name, item));
  if (since == 0) return false;
  HANSA_TRY(const std::int64_t age_ms, view.measured_age(since));
  return age_ms < max_push_graces * rules.age.measured_ms;
}

Result<bool> running_push_may_have_lost(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const auto push, find_record<RunningPushRecord>(view, keys::running_push(name)));
  if (!push) return false;
  HANSA_TRY(const auto deleted, view.tombstone(name, digest));
  if (deleted) return deleted->record.was_possible_part;
  if (push->lost_part == 0) return false;
  HANSA_TRY(const std::int64_t age_ms, view.measured_age(push->lost_part));
  return age_ms < push->lost_part_needed_ms;
}

}  // namespace hansa::catalog
