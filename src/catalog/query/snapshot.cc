#include "catalog/query/snapshot.h"

#include "base/mutant.h"
#include "catalog/query/covered_links.h"
#include "catalog/query/reachability.h"
#include "catalog/view/interning.h"
#include "catalog/view/release.h"

namespace hansa::catalog {

namespace {

constexpr std::string_view one_repo = "SELECT id FROM catalog_repo WHERE name=?1";
constexpr std::string_view one_digest = "SELECT id FROM catalog_digest WHERE name=?1";
// ?1 is a blob and ?2 a repository. The search starts at the newest parent, because old manifests are deleted first and
// their tombstones would have to be skipped one by one.
constexpr std::string_view newest_parent_query =
    "SELECT h.id FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
    "WHERE r.digest=?1 AND r.repo=?2 AND r.kind<2 AND h.manifest_create>0 ORDER BY r.parent DESC LIMIT 1";
constexpr std::string_view newest_tombstone_query =
    "SELECT max(h.tombstone_mod) FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
    "WHERE r.digest=?1 AND r.repo=?2 AND r.kind<2 AND h.tombstone_mod>0 AND h.state=0";
// An index entry with an unknown media type is recorded as a layer, although it may be a manifest.
constexpr std::string_view parent_index_query =
    "SELECT h.id FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
    "WHERE r.digest=?1 AND r.repo=?2 AND (r.kind=2 OR (r.kind<2 AND h.is_index=1)) "
    "AND h.manifest_create>0 ORDER BY r.parent DESC LIMIT 1";
static_assert(static_cast<int>(ReferenceKind::config) == 0 && static_cast<int>(ReferenceKind::layer) == 1 &&
              static_cast<int>(ReferenceKind::child) == 2 && static_cast<int>(ReferenceKind::foreign) == 3);

}  // namespace

// ---- records ----------------------------------------------------------------------------------------------------

Result<Revision> Snapshot::mod_of(std::string_view key) {
  HANSA_TRY(const std::unique_ptr<meta::KeyValue> found, get(key));
  return found == nullptr ? Revision{0} : found->mod;
}

Result<std::optional<Stored<TickRecord>>> Snapshot::tick() {
  if (!tick_) {
    HANSA_TRY(tick_, find_stored<TickRecord>(*this, keys::tick, std::ref(decoded_->tick)));
  }
  return tick_;
}
Result<std::optional<Stored<ClusterLayout>>> Snapshot::layout() {
  return find_stored<ClusterLayout>(*this, keys::layout, std::ref(decoded_->layout));
}
Result<std::optional<Stored<NodeRecord>>> Snapshot::node(std::string_view id) {
  return find_stored<NodeRecord>(*this, keys::node(id), std::ref(decoded_->node));
}
Result<std::optional<Stored<RepositoryRecord>>> Snapshot::repository(const oci::RepositoryName& name) {
  return find_stored<RepositoryRecord>(*this, keys::delete_guard(name));
}
Result<std::optional<Stored<ManifestRecord>>> Snapshot::manifest_record(const oci::RepositoryName& name,
                                                                        const oci::Digest& d) {
  return find_stored<ManifestRecord>(*this, keys::manifest(name, d));
}
Result<std::optional<Stored<ManifestTombstone>>> Snapshot::tombstone(const oci::RepositoryName& name,
                                                                     const oci::Digest& d) {
  return find_stored<ManifestTombstone>(*this, keys::tombstone(name, d));
}
Result<std::optional<Stored<LinkRecord>>> Snapshot::link(const oci::RepositoryName& name, const oci::Digest& d) {
  return find_stored<LinkRecord>(*this, keys::link(name, d));
}

// Returns a pointer because sweeps call this for every row and the tick history is expensive to copy.
Result<const Stored<TickRecord>*> Snapshot::gc_clock() {
  if (!tick_) HANSA_RETURN_IF_ERROR(tick());
  if (!tick_)
    return make_error(ErrorCode::unavailable, "the catalog has no GC clock yet because bootstrap has not finished");
  return &*tick_;
}
Result<std::uint64_t> Snapshot::age(Revision mod) {
  HANSA_TRY(const auto* clock, gc_clock());
  return age_of(clock->record, clock->mod, mod);
}
Result<std::int64_t> Snapshot::measured_age(Revision mod) {
  HANSA_TRY(const auto* clock, gc_clock());
  return measured_since(clock->record, clock->mod, mod);
}
Result<std::int64_t> Snapshot::measured_now() {
  HANSA_TRY(const auto* clock, gc_clock());
  return clock->record.measured_ms;
}
Result<bool> Snapshot::is_aged(Revision mod, const SweepAge& wanted) {
  HANSA_TRY(const std::uint64_t ticks, age(mod));
  if (ticks < wanted.ticks) return false;
  HANSA_TRY(const std::int64_t measured, measured_age(mod));
  return measured >= wanted.measured_ms;
}

// ---- names to ids -----------------------------------------------------------------------------------------------

Result<Snapshot::Id> Snapshot::repo_id(const oci::RepositoryName& name) {
  HANSA_TRY(auto find, read_->connection().prepare(one_repo));
  find.bind(1, std::string_view(name.text()));
  HANSA_TRY(const bool found, find.step());
  return found ? find.column_int(0) : Id{0};
}

Result<Snapshot::Id> Snapshot::digest_id(const oci::Digest& d) {
  const std::string blob = digest_blob(d);
  HANSA_TRY(auto find, read_->connection().prepare(one_digest));
  find.bind(1, as_bytes(blob));
  HANSA_TRY(const bool found, find.step());
  return found ? find.column_int(0) : Id{0};
}

Result<oci::Digest> Snapshot::digest_name(Id digest) {
  HANSA_TRY(auto find, read_->connection().prepare("SELECT name FROM catalog_digest WHERE id=?1"));
  find.bind(1, digest);
  HANSA_TRY(const bool found, find.step());
  return digest_from_blob(found ? find.column_blob(0) : ConstBytes{});
}

Result<Snapshot::Id> Snapshot::lookup(std::string_view sql, Id a, Id b) {
  HANSA_TRY(auto find, read_->connection().prepare(sql));
  find.bind(1, a);
  if (b != 0) find.bind(2, b);
  HANSA_TRY(const bool found, find.step());
  return found && !find.column_null(0) ? find.column_int(0) : Id{0};
}

// ---- what exists ------------------------------------------------------------------------------------------------

Result<std::optional<RepositoryState>> Snapshot::repository_state(const oci::RepositoryName& name) {
  HANSA_TRY(auto find,
            read_->connection().prepare(
                "SELECT manifests, tags, links, tombstones, touched, unloaded FROM catalog_repo WHERE name=?1"));
  find.bind(1, std::string_view(name.text()));
  HANSA_TRY(const bool found, find.step());
  if (!found) return std::optional<RepositoryState>();
  RepositoryState state;
  state.manifests = unsigned_of(find.column_int(0));
  state.tags = unsigned_of(find.column_int(1));
  state.links = unsigned_of(find.column_int(2));
  state.tombstones = unsigned_of(find.column_int(3));
  state.touched = unsigned_of(find.column_int(4));
  state.unloaded = unsigned_of(find.column_int(5));
  return std::optional(state);
}

namespace {

// Reads these columns, starting at `first`: media type, size, is_index, create, mod.
ManifestState manifest_state(const meta::sqlite::Statement& row, const oci::Digest& digest, int first) {
  ManifestState state;
  state.digest = digest;
  state.media_type = row.column_text(first);
  state.size = unsigned_of(row.column_int(first + 1));
  state.kind = row.column_int(first + 2) != 0 ? oci::ManifestKind::index : oci::ManifestKind::image;
  state.create = unsigned_of(row.column_int(first + 3));
  state.mod = unsigned_of(row.column_int(first + 4));
  return state;
}

// Builds the key only if anything is pending, because every pull passes here.
const meta::KeyValue* find_pending(const PendingWrites& pending, const auto& make_key) {
  if (pending.records.empty()) return nullptr;
  const auto found = pending.records.find(make_key());
  return found != pending.records.end() ? &found->second : nullptr;
}

}  // namespace

Result<std::optional<ManifestState>> Snapshot::manifest(const oci::RepositoryName& name, const oci::Digest& d) {
  if (const auto* written = find_pending(pending_, [&] { return keys::manifest(name, d); })) {
    HANSA_TRY(const ManifestRecord record, decode<ManifestRecord>(written->value));
    return std::optional(ManifestState{d, record.kind, record.media_type, record.size, written->create, written->mod});
  }
  const std::string blob = digest_blob(d);
  HANSA_TRY(auto find,
            read_->connection().prepare("SELECT m.name, h.size, h.is_index, h.manifest_create, h.manifest_mod "
                                        "FROM catalog_repo r CROSS JOIN catalog_digest d CROSS JOIN catalog_parent h "
                                        "ON h.digest=d.id AND h.repo=r.id CROSS JOIN catalog_media m ON m.id=h.media "
                                        "WHERE r.name=?1 AND d.name=?2 AND h.manifest_create>0"));
  find.bind(1, std::string_view(name.text())).bind(2, as_bytes(blob));
  HANSA_TRY(const bool found, find.step());
  if (!found) return std::optional<ManifestState>();
  return std::optional(manifest_state(find, d, 0));
}

Result<std::optional<TagState>> Snapshot::tag(const oci::RepositoryName& name, const oci::Tag& tag) {
  const auto* written = find_pending(pending_, [&] { return keys::tag(name, tag); });
  if (written != nullptr && !mutant(Mutant::pending_tag_unseen)) {
    HANSA_TRY(const TagRecord record, decode<TagRecord>(written->value));
    HANSA_TRY(const auto target, manifest(name, record.digest));
    return target ? std::optional(TagState{*target, written->mod}) : std::nullopt;
  }
  std::string_view sql =
      "SELECT d.name, t.mod, m.name, h.size, h.is_index, h.manifest_create, h.manifest_mod "
      "FROM catalog_repo r CROSS JOIN catalog_tag t ON t.repo=r.id "
      "CROSS JOIN catalog_parent h ON h.digest=t.digest AND h.repo=t.repo "
      "CROSS JOIN catalog_digest d ON d.id=t.digest CROSS JOIN catalog_media m ON m.id=h.media "
      "WHERE r.name=?1 AND t.name=?2 AND h.manifest_create>0 AND t.mod>=h.manifest_create";
  if (mutant(Mutant::tag_without_manifest)) sql = sql.substr(0, sql.find(" AND h.manifest_create>0"));
  HANSA_TRY(auto find, read_->connection().prepare(sql));
  find.bind(1, std::string_view(name.text())).bind(2, std::string_view(tag.text()));
  HANSA_TRY(const bool found, find.step());
  if (!found) return std::optional<TagState>();
  HANSA_TRY(const oci::Digest digest, digest_from_blob(find.column_blob(0)));
  return std::optional(TagState{manifest_state(find, digest, 2), unsigned_of(find.column_int(1))});
}

Result<std::optional<BlobState>> Snapshot::blob(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return std::optional<BlobState>();
  BlobState state;
  state.media_type = oci::media_type::octet_stream;
  {
    HANSA_TRY(auto link,
              read_->connection().prepare("SELECT size FROM catalog_link WHERE digest=?1 AND repo=?2 AND gone=0"));
    link.bind(1, digest).bind(2, repo);
    HANSA_TRY(state.linked, link.step());
    if (state.linked) state.size = unsigned_of(link.column_int(0));
  }
  {
    std::string_view sql =
        "SELECT r.size, m.name FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent CROSS JOIN "
        "catalog_media m ON m.id=r.media WHERE r.digest=?1 AND r.repo=?2 AND r.kind<2 AND "
        "h.manifest_create>0 ORDER BY r.parent DESC LIMIT 1";
    if (mutant(Mutant::tombstone_keeps_blobs)) sql = sql.substr(0, sql.find(" AND h.manifest_create>0"));
    HANSA_TRY(auto referenced, read_->connection().prepare(sql));
    referenced.bind(1, digest).bind(2, repo);
    HANSA_TRY(state.referenced, referenced.step());
    if (state.referenced) {
      if (!state.linked) state.size = unsigned_of(referenced.column_int(0));
      state.media_type = referenced.column_text(1);
    }
  }
  HANSA_TRY(const auto as_manifest, manifest(name, d));
  if (as_manifest) {
    state.manifest = true;
    state.size = as_manifest->size;
    state.media_type = as_manifest->media_type;
  }
  if (state.linked || state.referenced || state.manifest) return std::optional(std::move(state));
  HANSA_TRY(const auto cover, CoveredLinks(*this).deleted_cover_of(name, d));
  if (!cover) return std::optional<BlobState>();
  HANSA_TRY(const Id size, lookup("SELECT size FROM catalog_ref r WHERE digest=?1 AND repo=?2 AND kind<2 "
                                  "ORDER BY r.parent DESC LIMIT 1",
                                  digest, repo));
  state.size = unsigned_of(size);
  return std::optional(std::move(state));
}

Result<bool> Snapshot::satisfies_push(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return false;
  Revision gone_at = 0;
  {
    HANSA_TRY(auto link, read_->connection().prepare("SELECT gone, mod FROM catalog_link WHERE digest=?1 AND repo=?2"));
    link.bind(1, digest).bind(2, repo);
    HANSA_TRY(const bool found, link.step());
    if (found && link.column_int(0) == 0) return true;
    if (found) gone_at = unsigned_of(link.column_int(1));
  }
  HANSA_TRY(const Id parent_id, lookup(newest_parent_query, digest, repo));
  if (parent_id != 0) return true;
  HANSA_TRY(const Id own,
            lookup("SELECT id FROM catalog_parent WHERE digest=?1 AND repo=?2 AND manifest_create>0", digest, repo));
  if (own != 0) return true;
  HANSA_TRY(const Id tombstone, lookup(newest_tombstone_query, digest, repo));
  return unsigned_of(tombstone) > gone_at;
}

Result<std::optional<oci::Digest>> Snapshot::parent_of(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return std::optional<oci::Digest>();
  HANSA_TRY(const Id parent, lookup(newest_parent_query, digest, repo));
  if (parent == 0) return std::optional<oci::Digest>();
  HANSA_TRY(const Id name_id, lookup("SELECT digest FROM catalog_parent WHERE id=?1", parent));
  HANSA_TRY(const oci::Digest found, digest_name(name_id));
  return std::optional(found);
}

Result<bool> Snapshot::is_loaded(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return true;
  HANSA_TRY(const Id pending,
            lookup("SELECT id FROM catalog_parent WHERE digest=?1 AND repo=?2 AND loaded=0", digest, repo));
  return pending == 0;
}

Result<std::optional<References>> Snapshot::references(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const bool loaded, is_loaded(name, d));
  if (!loaded) return std::optional<References>();
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  HANSA_TRY(auto list,
            read_->connection().prepare(
                "SELECT d.name, r.kind FROM catalog_parent h CROSS JOIN catalog_ref r ON r.parent=h.id "
                "CROSS JOIN catalog_digest d ON d.id=r.digest WHERE h.digest=?1 AND h.repo=?2 AND r.kind<>?3"));
  list.bind(1, digest).bind(2, repo).bind(3, static_cast<std::int64_t>(ReferenceKind::foreign));
  References found;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return std::optional(std::move(found));
    HANSA_TRY(oci::Digest reference, digest_from_blob(list.column_blob(0)));
    const bool child = static_cast<ReferenceKind>(list.column_int(1)) == ReferenceKind::child;
    (child ? found.children : found.blobs).push_back(std::move(reference));
  }
}

Result<bool> Snapshot::is_child(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return false;
  HANSA_TRY(const Id parent, lookup(parent_index_query, digest, repo));
  return parent != 0;
}

Result<bool> Snapshot::was_child(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return false;
  HANSA_TRY(const auto state, manifest_record(name, d));
  if (!state) return false;
  // Use the push revision, not mod. A renewal by HEAD does not turn a child into an image in its own right.
  HANSA_TRY(const Id lost, lookup("SELECT lost FROM catalog_parent WHERE digest=?1 AND repo=?2", digest, repo));
  HANSA_TRY(const Revision parent_removed, Reachability(*this).last_parent_removal(name, d));
  return parent_removed > std::max(state->record.pushed_at(state->mod), unsigned_of(lost));
}

Result<bool> Snapshot::is_manifest_retained(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return false;
  return is_retained_by_id(repo, digest);
}

Result<bool> Snapshot::is_retained_by_id(Id repo, Id digest) {
  HANSA_TRY(const Id tagged,
            lookup("SELECT 1 FROM catalog_parent h CROSS JOIN catalog_tag t ON t.digest=h.digest AND t.repo=h.repo "
                   "AND t.mod>=h.manifest_create WHERE h.digest=?1 AND h.repo=?2 AND h.manifest_create>0 LIMIT 1",
                   digest, repo));
  if (tagged != 0) return true;
  HANSA_TRY(const Id parent, lookup(parent_index_query, digest, repo));
  if (parent != 0) return true;
  HANSA_TRY(const Id subject,
            lookup("SELECT s.id FROM catalog_parent h CROSS JOIN catalog_parent s ON s.digest=h.subject AND "
                   "s.repo=h.repo WHERE h.digest=?1 AND h.repo=?2 AND h.subject>0 AND s.manifest_create>0",
                   digest, repo));
  return subject != 0;
}

Result<std::uint64_t> Snapshot::manifest_age(const oci::RepositoryName& name, const oci::Digest& d) {
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(const Id digest, digest_id(d));
  if (repo == 0 || digest == 0) return std::uint64_t{0};
  HANSA_TRY(const RetentionLoss loss, retention_loss(repo, digest));
  return age(loss.since());
}

// If the tombstone of a parent or subject has been swept, the loss is older than any age limit.
Result<Snapshot::RetentionLoss> Snapshot::retention_loss(Id repo, Id digest) {
  HANSA_TRY(const Id own,
            lookup("SELECT max(manifest_mod, lost) FROM catalog_parent WHERE digest=?1 AND repo=?2", digest, repo));
  HANSA_TRY(const Id parent, lookup(released_by_parents_query, digest, repo));
  HANSA_TRY(const Id subject, lookup(released_by_subject_query, digest, repo));
  return RetentionLoss{.own = unsigned_of(own), .parent = unsigned_of(parent), .subject = unsigned_of(subject)};
}

Result<bool> Snapshot::is_referenced(const oci::Digest& d) {
  HANSA_TRY(const Id pending, lookup("SELECT id FROM catalog_parent WHERE loaded=0 AND id>=?1 LIMIT 1", 0));
  if (pending != 0) return true;
  HANSA_TRY(const Id digest, digest_id(d));
  if (digest == 0) return false;
  HANSA_TRY(const Id referenced, lookup("SELECT EXISTS(SELECT 1 FROM catalog_link WHERE digest=?1 AND gone=0) "
                                        "OR EXISTS(SELECT 1 FROM catalog_ref WHERE digest=?1 AND kind<2) "
                                        "OR EXISTS(SELECT 1 FROM catalog_parent WHERE digest=?1)",
                                        digest));
  return referenced != 0;
}

}  // namespace hansa::catalog
