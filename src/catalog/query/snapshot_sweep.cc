#include <algorithm>
#include <utility>

#include "catalog/query/history.h"
#include "catalog/query/mirrored.h"
#include "catalog/query/snapshot.h"
#include "catalog/view/interning.h"
#include "catalog/view/release.h"

namespace hansa::catalog {

namespace {

constexpr SweepKind next_kind(SweepKind kind) {
  return static_cast<SweepKind>(static_cast<int>(kind) + 1);
}

}  // namespace

Result<bool> Snapshot::sweepable(const oci::RepositoryName& name, const SweepItem& item, const SweepRules& rules) {
  HANSA_TRY(const auto state, repository_state(name));
  if (!state || (state->unloaded > 0 && item.kind != SweepKind::tombstone)) return false;
  if (item.kind == SweepKind::expired) {
    HANSA_TRY(const Revision mod, mod_of(keys::expired(name, item.tag)));
    if (mod == 0) return false;
    return is_aged(mod, rules.expired_age());
  }
  if (item.kind == SweepKind::tag) {
    HANSA_TRY(const Revision mod, mod_of(keys::tag(name, item.tag)));
    if (mod == 0) return false;
    HANSA_TRY(const auto visible, tag(name, item.tag));
    return !visible;
  }
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(item.digest));
  if (digest == 0) return false;
  if (item.kind == SweepKind::link) {
    HANSA_TRY(const auto awaiting, find_awaited_blob(*this, name, item.digest));
    if (awaiting) return false;
  }
  return sweepable_by_id(repo, item.kind, digest, rules);
}

Result<bool> Snapshot::sweepable_by_id(Id repo, SweepKind kind, Id digest, const SweepRules& rules) {
  if (kind == SweepKind::link) {
    HANSA_TRY(const Id mod, lookup("SELECT mod FROM catalog_link WHERE digest=?1 AND repo=?2", digest, repo));
    if (mod == 0) return false;
    // A tombstone protects its config and layers itself, but needs the links of other references for an undo. A `gone`
    // link outlives the tombstones that it overrides. A pushed manifest does not keep a blob that was uploaded later
    // and is larger than it declares, because quotas have counted the declared size.
    HANSA_TRY(const Id referenced,
              lookup("SELECT r.parent FROM catalog_link l CROSS JOIN catalog_ref r ON r.digest=l.digest AND "
                     "r.repo=l.repo CROSS JOIN catalog_parent h ON h.id=r.parent WHERE l.digest=?1 AND l.repo=?2 "
                     "AND (h.manifest_create>0 OR r.kind>=2 OR l.gone=1) "
                     "AND (r.kind<2 OR r.size>=l.size OR h.outside_quota=1 OR l.gone=1) "
                     "ORDER BY r.parent DESC LIMIT 1",
                     digest, repo));
    if (referenced != 0) return false;
    HANSA_TRY(const Id released, lookup(released_by_parents_query, digest, repo));
    return is_aged(unsigned_of(std::max(mod, released)), rules.age);
  }
  if (kind == SweepKind::tombstone) {
    HANSA_TRY(const Id mod,
              lookup("SELECT tombstone_mod FROM catalog_parent WHERE digest=?1 AND repo=?2", digest, repo));
    if (mod == 0) return false;
    HANSA_TRY(const bool aged, is_aged(unsigned_of(mod), rules.tombstone_age()));
    HANSA_TRY(const Id state, lookup("SELECT state FROM catalog_parent WHERE digest=?1 AND repo=?2", digest, repo));
    if (!aged || state != std::to_underlying(TombstoneState::kept)) return aged;
    HANSA_TRY(const bool kept, History(*this).keeps_tombstone(repo, digest));
    return !kept;
  }
  HANSA_TRY(const Id exists,
            lookup("SELECT manifest_create FROM catalog_parent WHERE digest=?1 AND repo=?2", digest, repo));
  if (exists == 0) return false;
  HANSA_TRY(const Id subject, lookup("SELECT subject FROM catalog_parent WHERE digest=?1 AND repo=?2", digest, repo));
  HANSA_TRY(const Id cache, lookup("SELECT is_cache FROM catalog_parent WHERE digest=?1 AND repo=?2", digest, repo));
  if (subject == 0 ? !rules.manifests && cache == 0 : rules.referrers == SweepReferrers::none) return false;
  HANSA_TRY(const bool retained, is_retained_by_id(repo, digest));
  if (retained) return false;
  HANSA_TRY(const RetentionLoss loss, retention_loss(repo, digest));
  HANSA_TRY(const bool aged, is_aged(loss.since(), rules.manifest_age));
  if (!aged || subject == 0 || rules.referrers == SweepReferrers::all) return aged;
  HANSA_TRY(const bool alone, is_standalone_referrer(repo, digest));
  return !alone;
}

Result<bool> Snapshot::is_standalone_referrer(Id repo, Id digest) {
  HANSA_TRY(auto find, read_->connection().prepare("SELECT name FROM catalog_repo WHERE id=?1"));
  find.bind(1, repo);
  HANSA_TRY(const bool found, find.step());
  if (!found) return false;
  HANSA_TRY(const auto name, oci::RepositoryName::parse(find.column_text(0)));
  HANSA_TRY(const oci::Digest id, digest_name(digest));
  HANSA_TRY(const auto referrer, manifest_record(name, id));
  if (!referrer || !referrer->record.alone) return false;
  HANSA_TRY(const bool deleted, subject_deleted_since(name, *referrer));
  return !deleted;
}

// Garbage collection of the subject counts only if the same user pushed both. Otherwise a user with only push rights
// could push an untagged copy of the subject and have another user's referrer collected with it.
Result<bool> Snapshot::subject_deleted_since(const oci::RepositoryName& name, const Stored<ManifestRecord>& referrer) {
  if (!referrer.record.subject) return false;
  HANSA_TRY(const auto gone, tombstone(name, *referrer.record.subject));
  if (!gone) return false;
  if (gone->record.swept && gone->record.manifest.pushed_by != referrer.record.pushed_by) return false;
  return gone->record.deleted_at(gone->mod) > referrer.record.pushed_at(referrer.mod);
}

namespace {

// Removes the links that an incomplete manifest protects.
Result<SweepPage> without_awaited_links(Snapshot& view, const oci::RepositoryName& name, SweepPage page) {
  for (SweepItem& item : std::exchange(page.items, {})) {
    if (item.kind == SweepKind::link) {
      HANSA_TRY(const auto awaiting, find_awaited_blob(view, name, item.digest));
      if (awaiting) continue;
    }
    page.items.push_back(std::move(item));
  }
  return page;
}

}  // namespace

Result<SweepPage> Snapshot::sweep_candidates(const oci::RepositoryName& name, const SweepRules& rules, SweepCursor from,
                                             std::size_t scan) {
  SweepPage page;
  HANSA_TRY(const auto state, repository_state(name));
  if (!state) return page;
  // Tombstones are swept by age alone, even while parents are unloaded. If a manifest body is permanently lost,
  // sweeping therefore resumes once the manifest has been deleted and its tombstone has expired.
  const bool only_tombstones = state->unloaded > 0;
  if (only_tombstones && from.kind != SweepKind::tombstone) {
    if (from.kind > SweepKind::tombstone) return page;
    from = SweepCursor{SweepKind::tombstone, {}, 0};
  }
  HANSA_TRY(const Id repo, repo_id(name));
  std::size_t budget = std::max<std::size_t>(scan, 1);
  while (budget > 0) {
    std::size_t seen = 0;
    if (from.kind == SweepKind::tag) {
      HANSA_TRY(seen, scan_tags(repo, from, budget, page));
    } else if (from.kind == SweepKind::expired) {
      HANSA_TRY(seen, scan_expired(name, from, budget, rules, page));
    } else {
      HANSA_TRY(seen, scan_rows(repo, from, budget, rules, page));
    }
    if (seen < budget) {  // No more rows of this kind.
      if (from.kind == SweepKind::expired || only_tombstones)
        return without_awaited_links(*this, name, std::move(page));
      from = SweepCursor{next_kind(from.kind), {}, 0};
    }
    budget -= seen;
  }
  page.next = from;
  return without_awaited_links(*this, name, std::move(page));
}

Result<std::size_t> Snapshot::scan_tags(Id repo, SweepCursor& from, std::size_t limit, SweepPage& page) {
  HANSA_TRY(auto list, read_->connection().prepare(
                           "SELECT t.name, h.manifest_create>0 AND t.mod>=h.manifest_create FROM catalog_tag t "
                           "LEFT JOIN catalog_parent h ON h.digest=t.digest AND h.repo=t.repo "
                           "WHERE t.repo=?1 AND t.name>?2 ORDER BY t.name LIMIT ?3"));
  const std::string after = from.after_tag;
  list.bind(1, repo).bind(2, std::string_view(after)).bind(3, static_cast<std::int64_t>(limit));
  std::size_t seen = 0;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return seen;
    ++seen;
    from.after_tag = list.column_text(0);
    if (!list.column_null(1) && list.column_int(1) != 0) continue;
    HANSA_TRY(oci::Tag tag, oci::Tag::parse(from.after_tag));
    page.items.push_back({SweepKind::tag, {}, std::move(tag)});
  }
}

Result<std::size_t> Snapshot::scan_expired(const oci::RepositoryName& name, SweepCursor& from, std::size_t limit,
                                           const SweepRules& rules, SweepPage& page) {
  const std::string after = from.after_tag;
  HANSA_TRY(auto tags, expired_tags(name, after, limit));
  for (TagDetail& entry : tags) {
    from.after_tag = entry.tag.text();
    HANSA_TRY(const bool aged, is_aged(entry.mod, rules.expired_age()));
    if (aged) page.items.push_back({SweepKind::expired, {}, std::move(entry.tag)});
  }
  return tags.size();
}

Result<std::vector<Snapshot::SweepRow>> Snapshot::sweep_rows(Id repo, const SweepCursor& from, std::size_t limit) {
  std::string_view sql = "SELECT digest, digest FROM catalog_link WHERE repo=?1 AND digest>?2 ORDER BY digest LIMIT ?3";
  // Nearly all rows are tagged manifests. They get the digest 0 here, which saves the lookups of a full check.
  if (from.kind == SweepKind::manifest) {
    sql =
        "SELECT id, iif(manifest_create>0 AND NOT tagged, digest, 0) FROM catalog_parent "
        "WHERE repo=?1 AND id>?2 ORDER BY id LIMIT ?3";
  } else if (from.kind == SweepKind::tombstone) {
    sql = "SELECT id, iif(tombstone_mod>0, digest, 0) FROM catalog_parent WHERE repo=?1 AND id>?2 ORDER BY id LIMIT ?3";
  }
  HANSA_TRY(auto list, read_->connection().prepare(sql));
  list.bind(1, repo).bind(2, from.after_id).bind(3, static_cast<std::int64_t>(limit));
  std::vector<SweepRow> rows;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return rows;
    rows.push_back({list.column_int(0), list.column_int(1)});
  }
}

Result<std::size_t> Snapshot::scan_rows(Id repo, SweepCursor& from, std::size_t limit, const SweepRules& rules,
                                        SweepPage& page) {
  HANSA_TRY(const auto rows, sweep_rows(repo, from, limit));
  for (const SweepRow& row : rows) {
    from.after_id = row.cursor;
    if (row.digest == 0) continue;
    HANSA_TRY(const bool eligible, sweepable_by_id(repo, from.kind, row.digest, rules));
    if (!eligible) continue;
    HANSA_TRY(const oci::Digest digest, digest_name(row.digest));
    page.items.push_back({from.kind, digest, {}});
  }
  return rows.size();
}

Result<std::vector<Snapshot::Unloaded>> Snapshot::unloaded(std::size_t limit,
                                                           const std::optional<oci::RepositoryName>& of) {
  std::vector<Unloaded> result;
  const std::string only = of ? of->text() : std::string();
  HANSA_TRY(auto list,
            read_->connection().prepare(
                "SELECT r.name, d.name, m.name FROM catalog_parent h CROSS JOIN catalog_repo r ON r.id=h.repo "
                "CROSS JOIN catalog_digest d ON d.id=h.digest CROSS JOIN catalog_media m ON m.id=h.media "
                "WHERE h.loaded=0 AND (?2='' OR r.name=?2) ORDER BY h.id LIMIT ?1"));
  list.bind(1, static_cast<std::int64_t>(limit)).bind(2, std::string_view(only));
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return result;
    Unloaded entry;
    HANSA_TRY(entry.repository, oci::RepositoryName::parse(list.column_text(0)));
    HANSA_TRY(entry.digest, digest_from_blob(list.column_blob(1)));
    entry.media_type = list.column_text(2);
    result.push_back(std::move(entry));
  }
}

Result<std::optional<oci::Digest>> Snapshot::unloaded_parent(const oci::RepositoryName& name, const oci::Digest& d,
                                                             bool as_child) {
  HANSA_TRY(const auto state, repository_state(name));
  if (!state || state->unloaded == 0) return std::optional<oci::Digest>();
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  // Unloaded parents are usually few, so scan them instead of the repository. A manifest cannot reference itself.
  HANSA_TRY(auto find,
            read_->connection().prepare(
                "SELECT d.name FROM catalog_parent h INDEXED BY catalog_parent_unloaded CROSS JOIN catalog_digest d "
                "ON d.id=h.digest WHERE h.loaded=0 AND h.repo=?1 AND h.manifest_create>0 AND h.digest<>?2 "
                "AND h.is_index>=?3 LIMIT 1"));
  find.bind(1, repo).bind(2, digest).bind(3, std::int64_t{as_child});
  HANSA_TRY(const bool found, find.step());
  if (!found) return std::optional<oci::Digest>();
  HANSA_TRY(oci::Digest parent, digest_from_blob(find.column_blob(0)));
  return std::optional(std::move(parent));
}

}  // namespace hansa::catalog
