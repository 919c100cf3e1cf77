#include "catalog/query/covered_links.h"

#include "base/mutant.h"
#include "catalog/query/repository_kind.h"
#include "catalog/view/interning.h"

namespace hansa::catalog {
namespace {

// In these queries, ?1 is the id of a blob and ?2 that of a repository. No link of a cache is covered.
constexpr std::string_view plain_link_query =
    "SELECT mod FROM catalog_link WHERE digest=?1 AND repo=?2 AND gone=0 AND mirrored=0";
constexpr std::string_view oldest_cover_query =
    "SELECT h.digest FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent WHERE r.digest=?1 AND r.repo=?2 "
    "AND r.kind<2 AND h.manifest_create>0 AND h.is_index=0 ORDER BY r.parent LIMIT 1";
constexpr std::string_view reference_needs_link_query =
    "SELECT 1 FROM catalog_link l CROSS JOIN catalog_ref r ON r.digest=l.digest AND r.repo=l.repo "
    "WHERE l.digest=?1 AND l.repo=?2 AND (r.kind>=2 OR r.size<>l.size) LIMIT 1";
constexpr std::string_view deleted_cover_query =
    "SELECT h.digest FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent WHERE r.digest=?1 AND r.repo=?2 "
    "AND r.kind<2 AND h.shows_blobs=1 AND NOT EXISTS(SELECT 1 FROM catalog_link l WHERE l.digest=?1 AND l.repo=?2) "
    "AND NOT EXISTS(SELECT 1 FROM catalog_parent o WHERE o.digest=?1 AND o.repo=?2) ORDER BY r.parent DESC LIMIT 1";

}  // namespace

Result<std::optional<ManifestState>> CoveredLinks::cover_of(const oci::RepositoryName& name, const oci::Digest& blob,
                                                            const SweepAge& age) {
  const std::optional<ManifestState> none;
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id digest, view_.digest_id(blob));
  if (repo == 0 || digest == 0) return none;
  HANSA_TRY(const Snapshot::Id mod, view_.lookup(plain_link_query, digest, repo));
  if (mod == 0) return none;
  HANSA_TRY(const bool link_is_old, view_.is_aged(unsigned_of(mod), age));
  if (!link_is_old && !mutant(Mutant::young_covered_link_removed)) return none;
  HANSA_TRY(const auto state, view_.repository_state(name));
  if (!state || state->unloaded > 0) return none;  // An unknown reference may need the link.
  HANSA_TRY(const Snapshot::Id parent, view_.lookup(oldest_cover_query, digest, repo));
  if (parent == 0) return none;
  HANSA_TRY(const oci::Digest cover, view_.digest_name(parent));
  const auto stored = view_.manifest_record(name, cover).value_or(std::nullopt);  // An unreadable one covers nothing.
  if (!stored || stored->record.details_in_body) return none;
  HANSA_TRY(const bool cover_is_old, view_.is_aged(stored->create, age));
  if (!cover_is_old) return none;
  HANSA_TRY(const Snapshot::Id needed, view_.lookup(reference_needs_link_query, digest, repo));
  if (needed != 0) return none;
  // The link of a polled blob lets the upstream's other repositories share the file without a download.
  const auto link = view_.link(name, blob).value_or(std::nullopt);
  if (link && !link->record.upstream.empty()) return none;
  return view_.manifest(name, cover);
}

Result<std::optional<oci::Digest>> CoveredLinks::deleted_cover_of(const oci::RepositoryName& name,
                                                                  const oci::Digest& blob) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id digest, view_.digest_id(blob));
  if (repo == 0 || digest == 0) return std::optional<oci::Digest>();
  HANSA_TRY(const Snapshot::Id parent, view_.lookup(deleted_cover_query, digest, repo));
  if (parent == 0) return std::optional<oci::Digest>();
  HANSA_TRY(const oci::Digest cover, view_.digest_name(parent));
  return std::optional(cover);
}

Result<bool> CoveredLinks::has_deleted_cover(const oci::RepositoryName& name) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id found,
            view_.lookup("SELECT 1 FROM catalog_parent h CROSS JOIN catalog_ref r ON r.parent=h.id "
                         "WHERE h.repo=?1 AND h.shows_blobs=1 AND r.kind<2 "
                         "AND NOT EXISTS(SELECT 1 FROM catalog_link l WHERE l.digest=r.digest AND l.repo=?1) "
                         "AND NOT EXISTS(SELECT 1 FROM catalog_parent o WHERE o.digest=r.digest AND o.repo=?1) LIMIT 1",
                         repo));
  return found != 0;
}

Result<bool> CoveredLinks::is_layer(const oci::RepositoryName& name, const oci::Digest& blob) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id digest, view_.digest_id(blob));
  if (repo == 0 || digest == 0) return false;
  HANSA_TRY(const Snapshot::Id found,
            view_.lookup("SELECT 1 FROM catalog_ref WHERE digest=?1 AND repo=?2 AND kind<2 LIMIT 1", digest, repo));
  return found != 0;
}

Result<bool> CoveredLinks::has_unlinked_reference(const oci::Digest& blob) {
  HANSA_TRY(const Snapshot::Id digest, view_.digest_id(blob));
  HANSA_TRY(const Snapshot::Id found,
            view_.lookup("SELECT 1 FROM catalog_ref r WHERE r.digest=?1 AND r.kind<2 AND NOT EXISTS(SELECT 1 FROM "
                         "catalog_link l WHERE l.digest=?1 AND l.repo=r.repo AND l.gone=0) LIMIT 1",
                         digest));
  return found != 0;
}

Result<void> CoveredLinks::require_known_absence(const oci::RepositoryName& name, const oci::Digest& blob) {
  HANSA_TRY(const auto state, view_.repository_state(name));
  if (!state || state->unloaded == 0) return {};
  HANSA_TRY(const bool cached, is_cache(view_, name));
  if (cached) return {};
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id parent,
            view_.lookup("SELECT digest FROM catalog_parent INDEXED BY catalog_parent_unloaded WHERE loaded=0 AND "
                         "repo=?1 AND manifest_create>0 AND is_index=0 LIMIT 1",
                         repo));
  if (parent == 0) return {};
  HANSA_TRY(const oci::Digest manifest, view_.digest_name(parent));
  return make_error(ErrorCode::unavailable, Subject::repository,
                    "this node cannot tell whether repository " + name.text() + " has blob " + blob.text() +
                        " until it has read manifest " + manifest.text() +
                        "; try again soon, or, if that manifest is lost, delete it or push it again");
}

Result<std::vector<CoveredLinks::Unlinked>> CoveredLinks::unlinked_blobs(const oci::RepositoryName& name,
                                                                         const oci::Digest& manifest) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id digest, view_.digest_id(manifest));
  HANSA_TRY(auto list,
            view_.read_->connection().prepare(
                "SELECT d.name, f.size FROM catalog_parent h CROSS JOIN catalog_ref f ON f.parent=h.id "
                "CROSS JOIN catalog_digest d ON d.id=f.digest WHERE h.digest=?1 AND h.repo=?2 AND f.kind<2 "
                "AND h.id=coalesce((SELECT p.id FROM catalog_ref r CROSS JOIN catalog_parent p ON p.id=r.parent "
                "WHERE r.digest=f.digest AND r.repo=?2 AND r.kind<2 AND p.manifest_create>0 "
                "ORDER BY r.parent DESC LIMIT 1), h.id) "
                "AND NOT EXISTS(SELECT 1 FROM catalog_link l WHERE l.digest=f.digest AND l.repo=?2 AND l.gone=0)"));
  list.bind(1, digest).bind(2, repo);
  std::vector<Unlinked> found;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return found;
    HANSA_TRY(const oci::Digest blob, digest_from_blob(list.column_blob(0)));
    found.push_back({blob, unsigned_of(list.column_int(1))});
  }
}

}  // namespace hansa::catalog
