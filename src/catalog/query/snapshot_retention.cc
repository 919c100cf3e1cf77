// Queries for retention and restore.
#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"
#include "catalog/view/interning.h"

namespace hansa::catalog {

Result<std::optional<Stored<TagRecord>>> Snapshot::tag_record(const oci::RepositoryName& name, const oci::Tag& tag) {
  return find_stored<TagRecord>(*this, keys::tag(name, tag));
}

Result<std::optional<Stored<TagRecord>>> Snapshot::expired_tag(const oci::RepositoryName& name, const oci::Tag& tag) {
  return find_stored<TagRecord>(*this, keys::expired(name, tag));
}

Result<std::vector<TagDetail>> Snapshot::tag_details(const oci::RepositoryName& name, std::string_view after,
                                                     std::size_t limit) {
  std::vector<TagDetail> tags;
  HANSA_TRY(const NamePage page, list_tags(name, after, limit));
  for (const std::string& text : page.names) {
    HANSA_TRY(oci::Tag tag, oci::Tag::parse(text));
    HANSA_TRY(auto stored, tag_record(name, tag));
    if (!stored) return make_error(ErrorCode::corrupt, Subject::tag, "tag " + text + " has no record");
    tags.push_back({std::move(tag), std::move(stored->record), stored->mod});
  }
  return tags;
}

Result<std::vector<TagDetail>> Snapshot::expired_tags(const oci::RepositoryName& name, std::string_view after,
                                                      std::size_t limit) {
  std::vector<TagDetail> tags;
  const std::string prefix = key_name::expired_tag + name.text() + ":";
  const std::string from = after.empty() ? std::string() : prefix + std::string(after);
  HANSA_TRY(const auto rows, read_->range(prefix, from, limit));
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(oci::Tag tag, oci::Tag::parse(std::string_view(row.key).substr(prefix.size())));
    HANSA_TRY(TagRecord record, decode<TagRecord>(row.value));
    tags.push_back({std::move(tag), std::move(record), row.mod});
  }
  return tags;
}

Result<std::vector<oci::Digest>> Snapshot::swept_manifests(const oci::RepositoryName& name, std::size_t limit) {
  std::vector<oci::Digest> swept;
  HANSA_TRY(const Id repo, repo_id(name));
  HANSA_TRY(auto list,
            read_->connection().prepare(
                "SELECT d.name FROM catalog_parent h CROSS JOIN catalog_digest d ON d.id=h.digest "
                "WHERE h.repo=?1 AND h.tombstone_mod>0 AND h.manifest_create=0 ORDER BY h.tombstone_mod DESC"));
  list.bind(1, repo);
  while (swept.size() < limit) {
    HANSA_TRY(const bool row, list.step());
    if (!row) break;
    HANSA_TRY(oci::Digest digest, digest_from_blob(list.column_blob(0)));
    HANSA_TRY(const auto stored, tombstone(name, digest));
    if (stored && stored->record.swept && stored->record.state == TombstoneState::recent)
      swept.push_back(std::move(digest));
  }
  return swept;
}

Result<std::optional<oci::Digest>> Snapshot::first_missing_reference(const oci::RepositoryName& name,
                                                                     const oci::Digest& parent) {
  HANSA_TRY(const auto listed, references(name, parent));
  if (!listed) return std::optional<oci::Digest>();
  for (const oci::Digest& digest : listed->blobs) {
    HANSA_TRY(const bool present, satisfies_push(name, digest));
    if (!present) return std::optional(digest);
  }
  return std::optional<oci::Digest>();
}

}  // namespace hansa::catalog
