#include "catalog/view/applier.h"

#include <algorithm>
#include <utility>

#include "catalog/plan/plan_adoption.h"
#include "catalog/records/key_names.h"
#include "catalog/view/activity_tables.h"
#include "catalog/view/interning.h"
#include "catalog/view/kind_table.h"
#include "catalog/view/release.h"

namespace hansa::catalog {
namespace {

// Stands in for a manifest record that cannot be decoded. Its references stay unloaded, so nothing that it may
// reference is swept (H15).
ManifestRecord unreadable_manifest() {
  ManifestRecord record;
  record.details_in_body = true;
  return record;
}

// Returns the revision since which nothing has kept or renewed a manifest that garbage collection removes at `removed`.
Result<Revision> unreferenced_since(meta::sqlite::Connection& connection, std::int64_t repository, std::int64_t digest,
                                    Revision removed) {
  // A tombstone whose references are not loaded may be a parent.
  HANSA_TRY(auto unloaded, connection.prepare("SELECT 1 FROM catalog_parent INDEXED BY catalog_parent_unloaded "
                                              "WHERE loaded=0 AND repo=?1 LIMIT 1"));
  HANSA_TRY(const bool unknown, unloaded.bind(1, repository).step());
  if (unknown) return removed;
  constexpr std::string_view own = "SELECT max(manifest_mod, lost) FROM catalog_parent WHERE digest=?1 AND repo=?2";
  Revision since = 0;
  for (const std::string_view sql : {own, released_by_parents_query, released_by_subject_query}) {
    HANSA_TRY(auto find, connection.prepare(sql));
    HANSA_TRY(const bool found, find.bind(1, digest).bind(2, repository).step());
    if (found) since = std::max(since, unsigned_of(find.column_int(0)));
  }
  return since;
}

// The row stays for the link of an upload that overlapped the removal of the repository's record.
Result<void> drop_repository_if_empty(meta::sqlite::Connection& connection, std::int64_t repository) {
  HANSA_TRY(auto remove, connection.prepare("DELETE FROM catalog_repo WHERE id=?1 AND tags=0 AND unloaded=0 "
                                            "AND NOT EXISTS(SELECT 1 FROM catalog_parent WHERE repo=?1) "
                                            "AND NOT EXISTS(SELECT 1 FROM catalog_link WHERE repo=?1)"));
  return remove.bind(1, repository).run();
}

}  // namespace

// Stops the sweep of the repository until the tables are rebuilt, because the record may protect any of its content.
Result<void> Applier::skip_unreadable(std::int64_t repository) {
  deltas_[repository].unloaded += 1;
  return {};
}

Result<void> Applier::change(const meta::Change& change) {
  if (change.now.key.starts_with(activity_prefix)) {
    HANSA_RETURN_IF_ERROR(usage_.note_holds(change.now.key));
    HANSA_RETURN_IF_ERROR(apply_activity(connection_, change));
    return usage_.note_holds(change.now.key);
  }
  const KeyParts parts = split_key(change.now.key);
  switch (parts.kind) {
    case KeyKind::repository_kind: return apply_kind(connection_, usage_, parts.repository, change);
    case KeyKind::delete_guard:
    case KeyKind::manifest:
    case KeyKind::tag:
    case KeyKind::link:
    case KeyKind::tombstone: break;
    default: return {};  // Includes the push guard, which changes with every push and is never queried.
  }
  HANSA_TRY(const std::int64_t repository, intern_repo(parts.repository));
  deltas_.try_emplace(repository);
  if (parts.kind == KeyKind::delete_guard) {  // The row now exists, and finish() updates `touched`.
    deltas_[repository].lost_guard = change.deleted;
    return {};
  }
  if (parts.kind == KeyKind::tag) return tag(change, repository, parts.rest);
  const auto parsed = oci::Digest::parse(parts.rest);
  if (!parsed) return skip_unreadable(repository);
  const oci::Digest& digest = *parsed;
  if (parts.kind == KeyKind::link) return link(change, repository, digest);
  if (parts.kind == KeyKind::tombstone) return tombstone(change, repository, digest);
  return manifest(change, repository, digest);
}

Result<std::vector<oci::Digest>> Applier::released() {
  std::vector<oci::Digest> digests;
  for (const std::int64_t id : maybe_free_) {
    HANSA_TRY(auto find, connection_.prepare("SELECT name FROM catalog_digest WHERE id=?1"));
    HANSA_TRY(const bool found, find.bind(1, id).step());
    if (!found) continue;
    HANSA_TRY(digests.emplace_back(), digest_from_blob(find.column_blob(0)));
  }
  return digests;
}

Result<void> Applier::finish() {
  HANSA_RETURN_IF_ERROR(usage_.finish());
  for (const auto& [repository, delta] : deltas_) {
    HANSA_RETURN_IF_ERROR(flush(repository, delta));
    if (delta.lost_guard) HANSA_RETURN_IF_ERROR(drop_repository_if_empty(connection_, repository));
  }
  for (const std::int64_t digest : maybe_free_) HANSA_RETURN_IF_ERROR(release(digest));
  return {};
}

// ---- manifests and tombstones ---------------------------------------------------------------------------------------

Result<void> Applier::manifest(const meta::Change& change, std::int64_t repository, const oci::Digest& digest) {
  if (change.deleted) return manifest_removed(repository, digest);
  const ManifestRecord record = decode<ManifestRecord>(change.now.value).value_or(unreadable_manifest());
  HANSA_TRY(const ParentRow parent, ensure_parent(repository, digest, change.now.key, record));
  const bool rebuilding = change.now.mod < revision_;  // The view is being built from existing records.
  HANSA_TRY(auto update,
            connection_.prepare("UPDATE catalog_parent SET manifest_create=?2, manifest_mod=?3, is_cache=?7, "
                                "outside_quota=?6, "
                                "lost=CASE WHEN ?4 THEN ?5 WHEN manifest_create=0 THEN 0 ELSE lost END WHERE id=?1"));
  update.bind(1, parent.id).bind(2, signed_of(change.now.create)).bind(3, signed_of(change.now.mod));
  update.bind(4, std::int64_t{rebuilding}).bind(5, signed_of(revision_)).bind(7, std::int64_t{record.is_build_cache});
  // No quota has admitted such a manifest by the sizes that it declares.
  const bool outside_quota = !record.upstream.empty() || record.pushed_by == adoption_user;
  HANSA_RETURN_IF_ERROR(update.bind(6, std::int64_t{outside_quota}).run());
  usage_.note_parent(parent.id);
  if (parent.manifest_create == 0) deltas_[repository].manifests += 1;
  if (parent.manifest_create != 0) HANSA_RETURN_IF_ERROR(drop_referrer(parent.id));
  return record.subject ? put_referrer(repository, parent.id, digest, record) : Result<void>();
}

Result<void> Applier::manifest_removed(std::int64_t repository, const oci::Digest& digest) {
  HANSA_TRY(const std::int64_t id, find_digest(digest));
  HANSA_TRY(ParentRow parent, find_parent(repository, id));
  if (parent.id == 0 || parent.manifest_create == 0) return {};
  deltas_[repository].manifests -= 1;
  parent.manifest_create = 0;
  HANSA_RETURN_IF_ERROR(drop_referrer(parent.id));
  // The tombstone's key sorts first and was already applied, so this never drops references that are still needed.
  if (parent.tombstone_mod == 0) return drop_parent(repository, id, parent);
  usage_.note_parent(parent.id);
  HANSA_TRY(auto update,
            connection_.prepare("UPDATE catalog_parent SET manifest_create=0, manifest_mod=0 WHERE id=?1"));
  update.bind(1, parent.id);
  return update.run();
}

Result<void> Applier::tombstone(const meta::Change& change, std::int64_t repository, const oci::Digest& digest) {
  ParentRow parent;
  Revision deleted_revision = 0;
  Revision released = 0;  // See release.h. The manifest's record is removed after this, in the same commit.
  TombstoneState state = TombstoneState::recent;
  bool shows_blobs = false;  // See CoveredLinks::deleted_cover_of().
  if (change.deleted) {
    HANSA_TRY(const std::int64_t id, find_digest(digest));
    HANSA_TRY(parent, find_parent(repository, id));
    if (parent.id == 0 || parent.tombstone_mod == 0) return {};
    deltas_[repository].tombstones -= 1;
    if (parent.manifest_create == 0) return drop_parent(repository, id, parent);
  } else {
    ManifestTombstone unreadable;
    unreadable.manifest = unreadable_manifest();
    const ManifestTombstone record = decode<ManifestTombstone>(change.now.value).value_or(std::move(unreadable));
    std::string manifest_key(key_name::manifest);
    manifest_key.append(std::string_view(change.now.key).substr(std::string_view(key_name::tombstone).size()));
    released = deleted_revision = record.deleted_at(change.now.mod);
    HANSA_TRY(parent, ensure_parent(repository, digest, manifest_key, record.manifest, deleted_revision));
    if (parent.tombstone_mod == 0) deltas_[repository].tombstones += 1;
    state = record.state;
    HANSA_TRY(const auto kind, kind_in_view(connection_, repository));
    shows_blobs = state == TombstoneState::recent && !record.swept && kind != RepositoryKind::cache;
    if (record.swept && parent.manifest_create != 0) {
      HANSA_TRY(const std::int64_t id, find_digest(digest));
      HANSA_TRY(released, unreferenced_since(connection_, repository, id, deleted_revision));
    }
  }
  usage_.note_parent(parent.id);
  HANSA_TRY(auto update,
            connection_.prepare("UPDATE catalog_parent SET tombstone_mod=?2, lost=max(lost, ?3), state=?4, "
                                "shows_blobs=?5 WHERE id=?1"));
  update.bind(1, parent.id).bind(2, signed_of(deleted_revision)).bind(3, signed_of(released));
  return update.bind(4, std::int64_t{std::to_underlying(state)}).bind(5, std::int64_t{shows_blobs}).run();
}

Result<Applier::ParentRow> Applier::find_parent(std::int64_t repository, std::int64_t digest) {
  ParentRow parent;
  if (digest == 0) return parent;
  HANSA_TRY(auto find, connection_.prepare("SELECT id, manifest_create, tombstone_mod, loaded, subject, media "
                                           "FROM catalog_parent WHERE digest=?1 AND repo=?2"));
  find.bind(1, digest).bind(2, repository);
  HANSA_TRY(const bool found, find.step());
  if (!found) return parent;
  parent.id = find.column_int(0);
  parent.manifest_create = unsigned_of(find.column_int(1));
  parent.tombstone_mod = unsigned_of(find.column_int(2));
  parent.loaded = find.column_int(3) != 0;
  parent.subject = find.column_int(4);
  parent.media = find.column_int(5);
  return parent;
}

Result<Applier::ParentRow> Applier::ensure_parent(std::int64_t repository, const oci::Digest& digest,
                                                  const std::string& manifest_key, const ManifestRecord& record,
                                                  std::optional<Revision> deleted) {
  HANSA_TRY(const std::int64_t id, intern_digest(digest));
  HANSA_TRY(ParentRow parent, find_parent(repository, id));
  const bool is_outdated = deleted && *deleted < parent.manifest_create;  // The manifest has returned since.
  if (parent.id != 0 && !is_outdated) HANSA_RETURN_IF_ERROR(follow_record(record, parent));
  if (parent.id != 0 && parent.loaded) return parent;  // The same digest has the same references.
  if (parent.id == 0) {
    if (record.owning_subject()) {
      HANSA_TRY(parent.subject, intern_digest(*record.subject));
    }
    HANSA_TRY(const std::int64_t media, intern_media(record.media_type));
    HANSA_TRY(auto insert, connection_.prepare(
                               "INSERT INTO catalog_parent(repo, digest, manifest_create, manifest_mod, tombstone_mod, "
                               "lost, loaded, subject, is_index, media, size) "
                               "VALUES(?1, ?2, 0, 0, 0, 0, 0, ?3, ?4, ?5, ?6)"));
    insert.bind(1, repository).bind(2, id).bind(3, parent.subject);
    insert.bind(4, std::int64_t{record.kind == oci::ManifestKind::index}).bind(5, media);
    insert.bind(6, signed_of(record.size));
    HANSA_RETURN_IF_ERROR(insert.run());
    parent.id = connection_.last_insert_id();
    parent.loaded = false;
    deltas_[repository].unloaded += 1;
  }
  HANSA_TRY(parent.loaded, load(repository, parent.id, manifest_key, record));
  return parent;
}

// After a deletion, the same bytes can be pushed with another media type, and only the OCI types have a subject.
// An attestation leaves its subject when an index lists it.
Result<void> Applier::follow_record(const ManifestRecord& record, ParentRow& parent) {
  HANSA_TRY(const std::int64_t media, intern_media(record.media_type));
  std::int64_t subject = 0;
  if (record.owning_subject()) {
    HANSA_TRY(subject, intern_digest(*record.subject));
  }
  if (parent.media == media && parent.subject == subject) return {};
  if (parent.subject != 0) maybe_free_.insert(parent.subject);
  parent.media = media;
  parent.subject = subject;
  HANSA_TRY(auto update,
            connection_.prepare("UPDATE catalog_parent SET subject=?2, is_index=?3, media=?4 WHERE id=?1"));
  update.bind(1, parent.id).bind(2, subject).bind(3, std::int64_t{record.kind == oci::ManifestKind::index});
  update.bind(4, media);
  return update.run();
}

Result<bool> Applier::load(std::int64_t repository, std::int64_t parent, const std::string& manifest_key,
                           const ManifestRecord& record) {
  std::vector<ReferenceItem> from_body;
  if (record.details_in_body) {
    const auto manifest = supplied_(manifest_key);
    if (manifest == nullptr) return false;
    from_body = references_of(*manifest);
  }
  for (const ReferenceItem& item : record.details_in_body ? from_body : record.references) {
    HANSA_RETURN_IF_ERROR(insert_reference(repository, parent, item));
  }
  HANSA_TRY(auto update, connection_.prepare("UPDATE catalog_parent SET loaded=1 WHERE id=?1"));
  update.bind(1, parent);
  HANSA_RETURN_IF_ERROR(update.run());
  deltas_[repository].unloaded -= 1;
  if (record.details_in_body) HANSA_RETURN_IF_ERROR(usage_.note_dependents(parent));  // It may have marks already.
  return true;
}

Result<void> Applier::insert_reference(std::int64_t repository, std::int64_t parent, const ReferenceItem& item) {
  HANSA_TRY(const std::int64_t digest, intern_digest(item.descriptor.digest));
  HANSA_TRY(const std::int64_t media, intern_media(item.descriptor.media_type));
  HANSA_TRY(auto insert,
            connection_.prepare("INSERT OR REPLACE INTO catalog_ref(digest, repo, parent, kind, size, media) "
                                "VALUES(?1, ?2, ?3, ?4, ?5, ?6)"));
  insert.bind(1, digest).bind(2, repository).bind(3, parent);
  insert.bind(4, static_cast<std::int64_t>(item.kind)).bind(5, signed_of(item.descriptor.size)).bind(6, media);
  return insert.run();
}

Result<void> Applier::drop_parent(std::int64_t repository, std::int64_t digest, const ParentRow& parent) {
  HANSA_RETURN_IF_ERROR(usage_.remove_parent(parent.id));
  {
    HANSA_TRY(auto referenced, connection_.prepare("SELECT digest FROM catalog_ref WHERE parent=?1"));
    referenced.bind(1, parent.id);
    while (true) {
      HANSA_TRY(const bool row, referenced.step());
      if (!row) break;
      maybe_free_.insert(referenced.column_int(0));
    }
  }
  maybe_free_.insert(digest);
  if (parent.subject != 0) maybe_free_.insert(parent.subject);
  if (!parent.loaded) deltas_[repository].unloaded -= 1;
  HANSA_TRY(auto references, connection_.prepare("DELETE FROM catalog_ref WHERE parent=?1"));
  references.bind(1, parent.id);
  HANSA_RETURN_IF_ERROR(references.run());
  HANSA_TRY(auto row, connection_.prepare("DELETE FROM catalog_parent WHERE id=?1"));
  row.bind(1, parent.id);
  return row.run();
}

Result<void> Applier::put_referrer(std::int64_t repository, std::int64_t parent, const oci::Digest& digest,
                                   const ManifestRecord& record) {
  HANSA_TRY(const std::int64_t subject, intern_digest(*record.subject));
  const std::string blob = digest_blob(digest);
  HANSA_TRY(auto insert, connection_.prepare("INSERT OR REPLACE INTO catalog_referrer(repo, subject, name, "
                                             "artifact_type, parent) VALUES(?1, ?2, ?3, ?4, ?5)"));
  insert.bind(1, repository).bind(2, subject).bind(3, as_bytes(blob)).bind(4, std::string_view(record.artifact_type));
  return insert.bind(5, parent).run();
}

Result<void> Applier::drop_referrer(std::int64_t parent) {
  {
    HANSA_TRY(auto find, connection_.prepare("SELECT subject FROM catalog_referrer WHERE parent=?1"));
    HANSA_TRY(const bool found, find.bind(1, parent).step());
    if (!found) return {};
    maybe_free_.insert(find.column_int(0));
  }
  HANSA_TRY(auto remove, connection_.prepare("DELETE FROM catalog_referrer WHERE parent=?1"));
  return remove.bind(1, parent).run();
}

// ---- tags and links ---------------------------------------------------------------------------------------------

Result<void> Applier::tag(const meta::Change& change, std::int64_t repository, std::string_view name) {
  std::int64_t old_digest = 0;
  Revision old_mod = 0;
  {
    HANSA_TRY(auto find, connection_.prepare("SELECT digest, mod FROM catalog_tag WHERE repo=?1 AND name=?2"));
    find.bind(1, repository).bind(2, name);
    HANSA_TRY(const bool found, find.step());
    if (found) {
      old_digest = find.column_int(0);
      old_mod = unsigned_of(find.column_int(1));
    }
  }
  if (change.deleted) {
    if (old_digest == 0) return {};
    deltas_[repository].tags -= 1;
    HANSA_TRY(auto remove, connection_.prepare("DELETE FROM catalog_tag WHERE repo=?1 AND name=?2"));
    remove.bind(1, repository).bind(2, name);
    HANSA_RETURN_IF_ERROR(remove.run());
    return tag_lost(repository, old_digest, old_mod);
  }
  const auto record = decode<TagRecord>(change.now.value);
  if (!record) return skip_unreadable(repository);
  HANSA_TRY(const std::int64_t digest, intern_digest(record->digest));
  if (old_digest == 0) deltas_[repository].tags += 1;
  HANSA_TRY(auto put,
            connection_.prepare("INSERT OR REPLACE INTO catalog_tag(repo, name, digest, mod) VALUES(?1, ?2, ?3, ?4)"));
  put.bind(1, repository).bind(2, name).bind(3, digest).bind(4, signed_of(change.now.mod));
  HANSA_RETURN_IF_ERROR(put.run());
  HANSA_RETURN_IF_ERROR(usage_.note_parent(repository, digest));
  if (old_digest == 0 || old_digest == digest) return {};
  return tag_lost(repository, old_digest, old_mod);
}

// Restarts the manifest's age if the tag that it lost was visible (H6).
Result<void> Applier::tag_lost(std::int64_t repository, std::int64_t digest, Revision tag_mod) {
  HANSA_RETURN_IF_ERROR(usage_.note_parent(repository, digest));
  maybe_free_.insert(digest);
  HANSA_TRY(auto update, connection_.prepare("UPDATE catalog_parent SET lost=?4, tag_lost=?4 WHERE digest=?1 AND "
                                             "repo=?2 AND manifest_create>0 AND manifest_create<=?3"));
  update.bind(1, digest).bind(2, repository).bind(3, signed_of(tag_mod)).bind(4, signed_of(revision_));
  return update.run();
}

Result<void> Applier::link(const meta::Change& change, std::int64_t repository, const oci::Digest& digest) {
  HANSA_TRY(const std::int64_t id, change.deleted ? find_digest(digest) : intern_digest(digest));
  bool counted = false;
  {
    HANSA_TRY(auto find, connection_.prepare("SELECT gone FROM catalog_link WHERE digest=?1 AND repo=?2"));
    find.bind(1, id).bind(2, repository);
    HANSA_TRY(const bool found, find.step());
    if (found) HANSA_RETURN_IF_ERROR(usage_.count_link(repository, id, -1));
    counted = found && find.column_int(0) == 0;
  }
  if (counted) deltas_[repository].links -= 1;
  if (change.deleted) {
    maybe_free_.insert(id);
    HANSA_TRY(auto remove, connection_.prepare("DELETE FROM catalog_link WHERE digest=?1 AND repo=?2"));
    remove.bind(1, id).bind(2, repository);
    return remove.run();
  }
  // An unreadable link still protects its blob.
  const LinkRecord record = decode<LinkRecord>(change.now.value).value_or(LinkRecord{});
  if (!record.gone) deltas_[repository].links += 1;
  if (record.gone) maybe_free_.insert(id);
  // A blob never decides the kind, so a free name can have both uploaded and fetched ones.
  HANSA_TRY(const auto kind, kind_in_view(connection_, repository));
  const bool is_cached = kind ? kind == RepositoryKind::cache : !record.upstream.empty();
  HANSA_TRY(auto put,
            connection_.prepare("INSERT OR REPLACE INTO catalog_link(digest, repo, mod, size, gone, mirrored) "
                                "VALUES(?1, ?2, ?3, ?4, ?5, ?6)"));
  put.bind(1, id).bind(2, repository).bind(3, signed_of(change.now.mod)).bind(4, signed_of(record.size));
  HANSA_RETURN_IF_ERROR(put.bind(5, std::int64_t{record.gone}).bind(6, std::int64_t{is_cached}).run());
  return usage_.count_link(repository, id, 1);
}

// ---- names and counters -----------------------------------------------------------------------------------------

Result<std::int64_t> Applier::intern_repo(std::string_view name) {
  if (last_repo_id_ != 0 && name == last_repo_) return last_repo_id_;
  std::int64_t id = 0;
  {
    HANSA_TRY(auto find, connection_.prepare("SELECT id FROM catalog_repo WHERE name=?1"));
    find.bind(1, name);
    HANSA_TRY(const bool found, find.step());
    if (found) id = find.column_int(0);
  }
  if (id == 0) {
    HANSA_TRY(auto insert,
              connection_.prepare("INSERT INTO catalog_repo(name, manifests, tags, links, tombstones, unloaded, "
                                  "touched) VALUES(?1, 0, 0, 0, 0, 0, 0)"));
    insert.bind(1, name);
    HANSA_RETURN_IF_ERROR(insert.run());
    id = connection_.last_insert_id();
  }
  last_repo_ = name;
  last_repo_id_ = id;
  return id;
}

Result<std::int64_t> Applier::find_digest(const oci::Digest& digest) {
  const std::string blob = digest_blob(digest);
  HANSA_TRY(auto find, connection_.prepare("SELECT id FROM catalog_digest WHERE name=?1"));
  find.bind(1, as_bytes(blob));
  HANSA_TRY(const bool found, find.step());
  return found ? find.column_int(0) : 0;
}

Result<std::int64_t> Applier::intern_digest(const oci::Digest& digest) {
  HANSA_TRY(const std::int64_t found, find_digest(digest));
  if (found != 0) return found;
  const std::string blob = digest_blob(digest);
  HANSA_TRY(auto insert, connection_.prepare("INSERT INTO catalog_digest(name) VALUES(?1)"));
  insert.bind(1, as_bytes(blob));
  HANSA_RETURN_IF_ERROR(insert.run());
  return connection_.last_insert_id();
}

Result<std::int64_t> Applier::intern_media(std::string_view name) {
  {
    HANSA_TRY(auto find, connection_.prepare("SELECT id FROM catalog_media WHERE name=?1"));
    find.bind(1, name);
    HANSA_TRY(const bool found, find.step());
    if (found) return find.column_int(0);
  }
  HANSA_TRY(auto insert, connection_.prepare("INSERT INTO catalog_media(name) VALUES(?1)"));
  insert.bind(1, name);
  HANSA_RETURN_IF_ERROR(insert.run());
  return connection_.last_insert_id();
}

Result<void> Applier::flush(std::int64_t repository, const Delta& delta) {
  std::int64_t before = 0;
  {
    HANSA_TRY(auto find, connection_.prepare("SELECT manifests+links FROM catalog_repo WHERE id=?1"));
    find.bind(1, repository);
    HANSA_TRY(const bool found, find.step());
    if (found) before = find.column_int(0);
  }
  const std::int64_t after = before + delta.manifests + delta.links;
  HANSA_TRY(auto update,
            connection_.prepare("UPDATE catalog_repo SET manifests=manifests+?2, tags=tags+?3, links=links+?4, "
                                "tombstones=tombstones+?5, unloaded=unloaded+?6, touched=?7 WHERE id=?1"));
  update.bind(1, repository).bind(2, delta.manifests).bind(3, delta.tags).bind(4, delta.links);
  update.bind(5, delta.tombstones).bind(6, delta.unloaded).bind(7, signed_of(revision_));
  HANSA_RETURN_IF_ERROR(update.run());
  HANSA_TRY(auto total, connection_.prepare("UPDATE catalog_total SET repositories=repositories+?1, "
                                            "manifests=manifests+?2, tags=tags+?3, links=links+?4"));
  total.bind(1, std::int64_t{after > 0} - std::int64_t{before > 0}).bind(2, delta.manifests);
  total.bind(3, delta.tags).bind(4, delta.links);
  return total.run();
}

Result<void> Applier::release(std::int64_t digest) {
  HANSA_TRY(auto remove,
            connection_.prepare("DELETE FROM catalog_digest WHERE id=?1 "
                                "AND NOT EXISTS(SELECT 1 FROM catalog_link WHERE digest=?1) "
                                "AND NOT EXISTS(SELECT 1 FROM catalog_ref WHERE digest=?1) "
                                "AND NOT EXISTS(SELECT 1 FROM catalog_parent WHERE digest=?1) "
                                "AND NOT EXISTS(SELECT 1 FROM catalog_parent WHERE subject=?1 AND subject>0) "
                                "AND NOT EXISTS(SELECT 1 FROM catalog_referrer WHERE subject=?1) "
                                "AND NOT EXISTS(SELECT 1 FROM catalog_tag WHERE digest=?1)"));
  remove.bind(1, digest);
  return remove.run();
}

}  // namespace hansa::catalog
