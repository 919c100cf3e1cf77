#include "catalog/query/mirrored.h"

#include <utility>

#include "base/mutant.h"
#include "catalog/query/repository_kind.h"
#include "catalog/records/adoption_records.h"

namespace hansa::catalog {
namespace {

constexpr std::size_t max_listed_tags = 10'000;  // Per manifest. One with more tags is not evicted.

Result<void> add_references(Snapshot& view, const oci::RepositoryName& name, const ManifestRecord& record,
                            MirroredManifest& manifest) {
  for (const ReferenceItem& item : record.references) {
    if (is_required(item.kind)) manifest.blobs.push_back({item.descriptor.digest, item.descriptor.size});
    if (item.kind == ReferenceKind::child) manifest.children.push_back(item.descriptor.digest);
  }
  if (!record.details_in_body) return {};
  HANSA_TRY(auto references, view.references(name, manifest.digest));
  if (!references) return {};
  manifest.children = std::move(references->children);
  for (const oci::Digest& digest : references->blobs) {
    HANSA_TRY(const std::uint64_t size, view.size_of(digest));
    manifest.blobs.push_back({digest, size});
  }
  return {};
}

}  // namespace

Result<MirroredPage> list_mirrored(Snapshot& view, const oci::RepositoryName& name,
                                   const std::optional<oci::Digest>& after, std::size_t scan) {
  const std::string any_key = keys::manifest(name, {});
  const std::string prefix = any_key.substr(0, any_key.find('@') + 1);
  HANSA_TRY(const auto rows, view.range(prefix, after ? keys::manifest(name, *after) : std::string(), scan));
  HANSA_TRY(const NameState state, name_state(view, name));
  MirroredPage page;
  for (const meta::KeyValue& row : rows) {
    MirroredManifest manifest;
    HANSA_TRY(manifest.digest, oci::Digest::parse(split_key(row.key).rest));
    if (rows.size() == scan) page.next = manifest.digest;
    HANSA_TRY(const ManifestRecord record, decode<ManifestRecord>(row.value));
    manifest.upstream = record.upstream.empty() ? state.upstream : record.upstream;
    if (manifest.upstream.empty()) continue;
    manifest.kind = record.kind;
    manifest.size = record.size;
    manifest.stored_ms = record.pushed_ms;
    manifest.mod = row.mod;
    manifest.subject = record.owning_subject();
    HANSA_TRY(manifest.tags, view.tags_of(name, manifest.digest, max_listed_tags));
    HANSA_RETURN_IF_ERROR(add_references(view, name, record, manifest));
    page.manifests.push_back(std::move(manifest));
  }
  return page;
}

Result<MirroredLinks::Page> MirroredLinks::unattached(const oci::RepositoryName& name, std::int64_t after,
                                                      std::size_t scan) {
  HANSA_TRY(const auto repo, view_.repo_id(name));
  HANSA_TRY(
      auto list,
      view_.read_->connection().prepare(
          "SELECT l.digest, l.gone OR EXISTS(SELECT 1 FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
          "WHERE r.digest=l.digest AND r.repo=?1 AND (h.manifest_create>0 OR h.tombstone_mod>l.mod)) "
          "FROM catalog_link l WHERE l.repo=?1 AND l.digest>?2 ORDER BY l.digest LIMIT ?3"));
  list.bind(1, repo).bind(2, after).bind(3, static_cast<std::int64_t>(scan));
  Page page;
  for (std::size_t count = 1;; ++count) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return page;
    if (count == scan) page.next = list.column_int(0);
    if (list.column_int(1) != 0) continue;
    HANSA_TRY(const oci::Digest digest, view_.digest_name(list.column_int(0)));
    HANSA_TRY(auto link, view_.link(name, digest));
    HANSA_TRY(const auto manifest, view_.manifest(name, digest));
    if (link && !link->record.upstream.empty() && !manifest) page.blobs.push_back({digest, *std::move(link)});
  }
}

Result<MirrorTag> mirror_tag(Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag) {
  MirrorTag state;
  HANSA_TRY(const auto stored, view.tag_record(name, tag));
  HANSA_TRY(const auto visible, view.tag(name, tag));
  if (stored) state.version.tag = stored->mod;
  if (stored && visible) {
    state.digest = stored->record.digest;
    state.upstream = stored->record.upstream;
    HANSA_TRY(const bool has_upstream, state.upstream.empty() ? is_cache(view, name) : true);
    state.pushed = !has_upstream && !mutant(Mutant::upstream_moves_pushed_tag);
    const TagRecord& record = stored->record;
    const bool is_imported = record.pushed_by == adoption_user || !record.imported_from.empty();
    state.has_unknown_origin = state.pushed && is_imported && !record.kept;
  }
  HANSA_TRY(auto row, find_stored<PendingTag>(view, keys::pending_tag(name, tag)));
  if (!row) return state;
  state.version.pending = row->mod;
  PendingTag& pending = row->record;
  if (pending.replaces != state.version.tag || state.pushed) return state;
  state.digest = pending.digest;
  state.upstream = std::move(pending.upstream);
  state.pending = true;
  return state;
}

Result<std::optional<Stored<IncompleteManifest>>> incomplete_manifest(Snapshot& view, const oci::RepositoryName& name,
                                                                      const oci::Digest& digest) {
  HANSA_TRY(auto stored, find_stored<IncompleteManifest>(view, keys::incomplete(name, digest)));
  if (stored && oci::Digest::compute(digest.algorithm(), as_bytes(stored->record.body)) != digest) {
    return make_error(
        ErrorCode::corrupt, Subject::manifest,
        "the incomplete manifest " + digest.text() + " in repository " + name.text() + " is damaged; delete it");
  }
  return stored;
}

Result<bool> has_expired(Snapshot& view, const Stored<IncompleteManifest>& manifest) {
  HANSA_TRY(const std::int64_t age, view.measured_age(manifest.create));
  return age >= incomplete_lifetime.count();
}

Result<std::vector<IncompleteId>> list_incomplete(Snapshot& view, const std::optional<IncompleteId>& after,
                                                  std::size_t limit) {
  const std::string from = after ? keys::incomplete(after->repository, after->digest) : std::string();
  HANSA_TRY(const auto rows, view.range(keys::incomplete_prefix, from, limit));
  std::vector<IncompleteId> ids;
  for (const meta::KeyValue& row : rows) {
    const std::string_view rest = std::string_view(row.key).substr(keys::incomplete_prefix.size());
    const std::size_t at = rest.find('@');
    IncompleteId& id = ids.emplace_back();
    HANSA_TRY(id.repository, oci::RepositoryName::parse(rest.substr(0, at)));
    HANSA_TRY(id.digest, oci::Digest::parse(rest.substr(at + 1)));
  }
  return ids;
}

Result<std::optional<AwaitedBlob>> find_awaited_blob(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& digest) {
  HANSA_TRY(const auto rows, view.range(keys::incomplete_of(name), {}, max_incomplete_scanned));
  std::optional<AwaitedBlob> found;
  const std::string hex = rows.empty() ? std::string() : digest.hex();
  for (const meta::KeyValue& row : rows) {
    // Most records are ruled out without being parsed. A digest that is written with JSON escapes is missed, and its
    // blob may then have to be fetched again.
    if (!row.value.contains(hex)) continue;
    HANSA_TRY(IncompleteManifest record, decode<IncompleteManifest>(row.value));
    const Stored<IncompleteManifest> stored{std::move(record), row.create, row.mod};
    HANSA_TRY(const bool expired, has_expired(view, stored));
    const auto manifest = oci::parse_manifest(stored.record.media_type, as_bytes(stored.record.body));
    if (expired || !manifest) continue;
    for (const oci::Descriptor& blob : manifest->blobs) {
      if (blob.digest != digest) continue;
      if (!found) found = AwaitedBlob{stored.record.upstream, blob.media_type, blob.size};
      if (found->size != blob.size) found->size.reset();
    }
  }
  return found;
}

}  // namespace hansa::catalog
