#include "registry/maintenance/retention/retention_scan.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>
#include <utility>

#include "base/mutant.h"
#include "base/oci/attachment.h"
#include "base/oci/import_tag.h"
#include "base/oci/version.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/mirror_records.h"
#include "catalog/records/push_order.h"
#include "registry/maintenance/retention/last_pulls.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t page_rows = 1000;  // Rows that one read transaction examines, so that it stays short (T7).

Error too_many(const oci::RepositoryName& name) {
  return make_error(
      ErrorCode::too_many,
      fmt::format("repository {} has more than {} tags or untagged manifests, which is too many for retention",
                  name.text(), max_scanned));
}

Result<LastPulls> read_pulls(catalog::Catalog& catalog, const oci::RepositoryName& name,
                             const RetentionPolicy& policy) {
  if (std::ranges::none_of(policy.keep_tags, &KeepRules::depends_on_pulls)) return LastPulls();
  return catalog.read(LastPulls::read, name);
}

// Returns true if the subject was removed from the repository after the tag was written, and either was collected or
// has been absent for `grace`.
Result<bool> has_lost_subject(catalog::Snapshot& view, const oci::RepositoryName& name, const catalog::TagDetail& entry,
                              const oci::Digest& subject, io::Duration grace) {
  HANSA_TRY(const auto gone, view.tombstone(name, subject));
  if (!gone) return false;
  const catalog::Revision deleted = gone->record.deleted_at(gone->mod);
  HANSA_TRY(const std::int64_t age, view.measured_age(deleted));
  // A restore to a time between the removals of an image and of its signature brings back only the signature.
  const bool was_attached = deleted > entry.mod || catalog::history_restore_revision(entry.record) != 0;
  return was_attached && (gone->record.swept || std::chrono::milliseconds(age) >= grace);
}

class TagScan {
 public:
  TagScan(const oci::RepositoryName& name, const RetentionPolicy& policy, io::Duration grace, const LastPulls& pulls,
          io::WallTime wall)
      : name_(name), policy_(policy), grace_(grace), pulls_(pulls), wall_(wall) {}

  Result<void> add(catalog::Snapshot& view, catalog::TagDetail entry) {
    const catalog::Revision pushed = entry.record.pushed_at(entry.mod);
    HANSA_TRY(std::int64_t age, view.measured_age(pushed));
    if (mutant(Mutant::retention_by_wall_clock)) age = io::unix_ms(wall_) - entry.record.pushed_ms;
    const io::Duration ago = std::chrono::milliseconds(age);
    if (const auto subject = oci::subject_of(entry.tag.text(), entry.record.digest))
      return add_referrer_tag(view, std::move(entry), *subject, ago);
    if (policy_.keep_tags.empty() || entry.tag == oci::import_tag(entry.record.digest)) return {};
    HANSA_TRY(const auto kind, kind_of(view, entry.record.digest));
    if (oci::has_digest_form(entry.tag)) {
      const KeepRules* const rules = policy_.rules_of(entry.tag.text(), kind);
      if (rules == nullptr || !rules->names_digest_tag(entry.tag.text())) return {};
    }
    Candidate candidate{.name = entry.tag.text(), .pushed_ago = ago, .pulled_ago = {}, .pulled_ms = 0, .mod = pushed};
    candidate.kind = kind;
    candidate.rank = catalog::restored_rank(entry.record);
    candidate.push_time = catalog::push_time_of(entry.record);
    candidate.arrival_ms = entry.record.pushed_ms;
    candidate.is_version = !entry.record.upstream.empty() && oci::is_version(candidate.name);
    HANSA_RETURN_IF_ERROR(pulls_.describe(view, entry.record.digest, &entry.tag, candidate));
    candidates_.push_back(std::move(candidate));
    tags_.push_back({{std::move(entry.tag), entry.mod}, std::move(entry.record.digest), {}});
    return {};
  }

  // Adds tags that were never stored, as if they were pushed now in this order. Call it last.
  void add_new(const std::vector<oci::Tag>& tags) {
    std::string highest;
    for (const Candidate& known : candidates_) {
      if (known.is_version && (highest.empty() || oci::compare_versions(known.name, highest) > 0)) highest = known.name;
    }
    const std::optional<ArtifactKind> kind = has_kinds_ ? only_kind() : ArtifactKind::image;
    for (Candidate& known : candidates_) {
      if (!known.kind) known.kind = kind;  // An expired tag outlives the tombstone of its manifest.
    }
    catalog::Revision order = std::numeric_limits<catalog::Revision>::max() - tags.size();
    for (const oci::Tag& tag : tags) {
      Candidate candidate{.name = tag.text(), .pulled_ago = {}, .pulls_known = pulls_.is_complete(), .mod = ++order};
      candidate.kind = kind;
      candidate.is_version = oci::is_version(tag.text());
      // An earlier round has passed it over, or it mends an old release. Either must not displace other tags.
      candidate.ranks_last = candidate.is_version && !highest.empty() && oci::compare_versions(tag.text(), highest) < 0;
      candidates_.push_back(std::move(candidate));
      tags_.push_back({{tag, 0}, {}, {}});
    }
  }

  std::vector<Expiring> decide() && {
    const auto decisions = decide_tags(policy_.keep_tags, candidates_);
    for (std::size_t i = 0; i < decisions.size(); ++i) {
      if (decisions[i].keep || (i == 1 && mutant(Mutant::expired_tag_stays))) continue;
      tags_[i].reason = decisions[i].reason;
      tags_[i].waits = decisions[i].waits;
      const KeepRules* const rules = policy_.rules_of(candidates_[i].name, candidates_[i].kind);
      tags_[i].depends_on_pulls = rules != nullptr && rules->depends_on_pulls();
      expiring_.push_back(std::move(tags_[i]));
    }
    return std::move(expiring_);
  }

 private:
  // Reads nothing unless the policy has kinds. A tag that was removed or is about to be restored may have a tombstone.
  Result<std::optional<ArtifactKind>> kind_of(catalog::Snapshot& view, const oci::Digest& digest) const {
    if (!has_kinds_) return std::optional(ArtifactKind::image);
    HANSA_TRY(const auto live, view.manifest_record(name_, digest));
    if (live) return std::optional(artifact_kind_of(live->record));
    HANSA_TRY(const auto gone, view.tombstone(name_, digest));
    return gone ? std::optional(artifact_kind_of(gone->record.manifest)) : std::nullopt;
  }

  // Returns the kind of all stored tags, if they have the same. A mirror expects it of those that it has not copied.
  std::optional<ArtifactKind> only_kind() const {
    std::set<ArtifactKind> kinds;
    for (const Candidate& known : candidates_) {
      if (known.kind) kinds.insert(*known.kind);
    }
    return kinds.size() == 1 ? std::optional(*kinds.begin()) : std::nullopt;
  }

  Result<void> add_referrer_tag(catalog::Snapshot& view, catalog::TagDetail entry, const oci::Digest& subject,
                                io::Duration ago) {
    if (ago < grace_) return {};
    if (!policy_.delete_referrers) {
      if (!policy_.referrers_follow_subject) return {};
      HANSA_TRY(const bool lost, has_lost_subject(view, name_, entry, subject, grace_));
      if (!lost) return {};
    }
    HANSA_TRY(const auto present, view.manifest(name_, subject));
    HANSA_TRY(const catalog::Revision arriving, view.mod_of(catalog::keys::incomplete(name_, subject)));
    if ((present || arriving != 0) && !mutant(Mutant::attachment_expired)) return {};
    expiring_.push_back({{std::move(entry.tag), entry.mod, present ? std::nullopt : std::optional(subject)},
                         std::move(entry.record.digest),
                         "its subject no longer exists"});
    return {};
  }

  const oci::RepositoryName& name_;
  const RetentionPolicy& policy_;
  const bool has_kinds_ =
      std::ranges::any_of(policy_.keep_tags, [](const KeepRules& one) { return !one.kinds.empty(); });
  const io::Duration grace_;
  const LastPulls& pulls_;
  const io::WallTime wall_;  // Only a mutant reads it.
  std::vector<Candidate> candidates_;
  std::vector<Expiring> tags_;  // Parallel to `candidates_`.
  std::vector<Expiring> expiring_;
};

using TagLister = Result<std::vector<catalog::TagDetail>> (catalog::Snapshot::*)(const oci::RepositoryName&,
                                                                                 std::string_view, std::size_t);

template <class Visit>
Result<void> for_each_tag(catalog::Catalog& catalog, const oci::RepositoryName& name, TagLister list, Visit visit) {
  std::string after;
  for (std::size_t seen = 0; seen <= max_scanned; seen += page_rows) {
    HANSA_TRY(auto view, catalog.snapshot());
    HANSA_TRY(auto page, (view.*list)(name, after, page_rows));
    if (!page.empty()) after = page.back().tag.text();
    for (catalog::TagDetail& entry : page) HANSA_RETURN_IF_ERROR(visit(view, std::move(entry)));
    if (page.size() < page_rows) return {};
  }
  return too_many(name);
}

}  // namespace

Result<std::vector<Expiring>> expiring_tags(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const RetentionPolicy& policy, io::Duration grace,
                                            const TagEdits& assumed) {
  HANSA_TRY(const LastPulls pulls, read_pulls(catalog, name, policy));
  TagScan scan(name, policy, grace, pulls, catalog.wall_time());
  const auto add_stored = [&](catalog::Snapshot& view, catalog::TagDetail entry) {
    return assumed.contains(entry.tag) ? Result<void>() : scan.add(view, std::move(entry));
  };
  HANSA_RETURN_IF_ERROR(for_each_tag(catalog, name, &catalog::Snapshot::tag_details, add_stored));
  for (const auto& [tag, record] : assumed) {
    HANSA_TRY(auto view, catalog.snapshot());
    if (record) HANSA_RETURN_IF_ERROR(scan.add(view, {tag, *record, view.revision()}));
  }
  return std::move(scan).decide();
}

Result<std::vector<catalog::ExpiringTag>> guessed_tags(catalog::Catalog& catalog, const oci::RepositoryName& name) {
  std::vector<catalog::ExpiringTag> tags;
  const auto add = [&tags](catalog::Snapshot&, catalog::TagDetail entry) {
    if (catalog::push_time_of(entry.record).is_guessed() && !oci::subject_of(entry.tag.text(), entry.record.digest))
      tags.push_back({std::move(entry.tag), entry.mod});
    return Result<void>();
  };
  HANSA_RETURN_IF_ERROR(for_each_tag(catalog, name, &catalog::Snapshot::tag_details, add));
  return tags;
}

Result<UnretainedTags> unretained_tags(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                       const RetentionPolicy& policy, const std::vector<oci::Tag>& offered) {
  UnretainedTags found;
  if (policy.keep_tags.empty() && !policy.delete_referrers) return found;
  HANSA_TRY(const LastPulls pulls, read_pulls(catalog, name, policy));
  TagScan scan(name, policy, io::Duration::max(), pulls, catalog.wall_time());
  std::set<oci::Tag> absent(offered.begin(), offered.end());
  UnretainedTags removed;
  const auto add_stored = [&](catalog::Snapshot& view, catalog::TagDetail entry) {
    absent.erase(entry.tag);
    return scan.add(view, std::move(entry));
  };
  const auto add_removed = [&](catalog::Snapshot& view, catalog::TagDetail entry) -> Result<void> {
    if (entry.record.upstream.empty() || absent.erase(entry.tag) == 0) return {};
    if (const auto subject = oci::subject_of(entry.tag.text(), entry.record.digest)) {
      HANSA_TRY(const auto present, view.manifest(name, *subject));
      if (!present) found.emplace(entry.tag, entry.record.digest);
      return {};
    }
    removed.emplace(entry.tag, entry.record.digest);
    return scan.add(view, std::move(entry));
  };
  HANSA_RETURN_IF_ERROR(for_each_tag(catalog, name, &catalog::Snapshot::tag_details, add_stored));
  HANSA_RETURN_IF_ERROR(for_each_tag(catalog, name, &catalog::Snapshot::expired_tags, add_removed));
  std::vector<oci::Tag> unknown;
  std::ranges::copy_if(offered, std::back_inserter(unknown),
                       [&](const oci::Tag& tag) { return absent.contains(tag) && !oci::has_digest_form(tag); });
  scan.add_new(unknown);
  for (const Expiring& one : std::move(scan).decide()) {
    const oci::Tag& tag = one.tag.tag;
    const bool has_rule = policy.rules_of(tag.text()) != nullptr;
    if (removed.contains(tag)) found.emplace(tag, has_rule ? removed.at(tag) : std::nullopt);
    if (absent.contains(tag) && (!has_rule || oci::is_version(tag.text()))) found.emplace(tag, std::nullopt);
  }
  return found;
}

Result<std::set<oci::Digest>> kept_untagged(catalog::Catalog& catalog, const oci::RepositoryName& name,
                                            const KeepRules& rules, const catalog::SweepAge& grace) {
  std::optional<LastPulls> pulls;  // Read for the first candidate, since most repositories have none.
  if (!rules.depends_on_pulls()) pulls.emplace();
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
      if (!state || state->record.is_build_cache) continue;
      const catalog::Revision pushed = state->record.pushed_at(state->mod);
      HANSA_TRY(const std::int64_t age, view.measured_age(pushed));
      HANSA_TRY(const bool is_child, view.was_child(name, item.digest));
      Candidate candidate{.name = item.digest.text(),
                          .pushed_ago = std::chrono::milliseconds(age),
                          .pulled_ago = {},
                          .pulled_ms = 0,
                          .mod = pushed,
                          .is_child = is_child,
                          .rank = catalog::restored_rank(state->record),
                          .push_time = catalog::push_time_of(state->record),
                          .arrival_ms = state->record.pushed_ms};
      if (!pulls) {
        HANSA_TRY(pulls, LastPulls::read(view, name));
      }
      HANSA_RETURN_IF_ERROR(pulls->describe(view, item.digest, nullptr, candidate));
      candidates.push_back(std::move(candidate));
      digests.push_back(item.digest);
    }
    if (candidates.size() > max_scanned) return too_many(name);
  }
  const auto decisions = decide_untagged(rules, candidates);
  std::set<oci::Digest> kept;
  for (std::size_t i = 0; i < decisions.size(); ++i) {
    if (decisions[i].keep || decisions[i].waits) kept.insert(digests[i]);
  }
  return kept;
}

}  // namespace hansa::maintenance
