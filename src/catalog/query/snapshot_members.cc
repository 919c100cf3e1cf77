// Queries about cluster members and the digests that they must store.
#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"
#include "catalog/records/member_records.h"
#include "catalog/view/interning.h"

namespace hansa::catalog {

namespace {

// Implements referenced_since() for digest ?1. A manifest references its own digest, because its body is stored as a
// blob. Foreign references do not count. Neither do the children of an index, which may be absent.
constexpr std::string_view since_query =
    "SELECT min(r) FROM ("
    "SELECT mod AS r FROM catalog_link WHERE digest=?1 AND gone=0 "
    "UNION ALL SELECT CASE WHEN manifest_create>0 THEN manifest_create ELSE tombstone_mod END FROM catalog_parent "
    "WHERE digest=?1 AND (manifest_create>0 OR tombstone_mod>0) "
    "UNION ALL SELECT CASE WHEN h.manifest_create>0 THEN h.manifest_create ELSE h.tombstone_mod END FROM catalog_ref f "
    "CROSS JOIN catalog_parent h ON h.id=f.parent WHERE f.digest=?1 AND f.kind<2)";

// The same query over the first hundred rows of each kind. A common layer may be referenced by every image.
constexpr std::string_view since_estimate_query =
    "SELECT min(r) FROM ("
    "SELECT * FROM (SELECT mod AS r FROM catalog_link WHERE digest=?1 AND gone=0 LIMIT 100) "
    "UNION ALL SELECT * FROM (SELECT CASE WHEN manifest_create>0 THEN manifest_create ELSE tombstone_mod END "
    "FROM catalog_parent WHERE digest=?1 AND (manifest_create>0 OR tombstone_mod>0) LIMIT 100) "
    "UNION ALL SELECT * FROM (SELECT CASE WHEN h.manifest_create>0 THEN h.manifest_create ELSE h.tombstone_mod END "
    "FROM catalog_ref f CROSS JOIN catalog_parent h ON h.id=f.parent WHERE f.digest=?1 AND f.kind<2 LIMIT 100))";

}  // namespace

Result<std::vector<Member>> Snapshot::nodes() {
  constexpr std::string_view prefix = key_name::node;
  HANSA_TRY(const auto records, read_->range(prefix, {}, max_node_records));
  std::vector<Member> members;
  for (const meta::KeyValue& entry : records) {
    HANSA_TRY(NodeRecord record, decoded_->node(entry.value));
    members.push_back({entry.key.substr(prefix.size()), std::move(record), entry.mod});
  }
  return members;
}

Result<std::optional<Stored<ReplicationWatermark>>> Snapshot::watermark(std::string_view id) {
  return find_stored<ReplicationWatermark>(*this, keys::watermark(id), std::ref(decoded_->watermark));
}

Result<std::optional<Stored<AliveRecord>>> Snapshot::alive(std::string_view id) {
  return find_stored<AliveRecord>(*this, keys::alive(id), std::ref(decoded_->alive));
}

Result<std::vector<PullBatch>> Snapshot::pull_batches(std::size_t limit) {
  constexpr std::string_view prefix = key_name::pull_batch;
  HANSA_TRY(const auto records, read_->range(prefix, {}, limit));
  std::vector<PullBatch> batches;
  for (const meta::KeyValue& entry : records) {
    const std::string_view rest = std::string_view(entry.key).substr(prefix.size());
    const std::size_t slash = rest.rfind('/');
    if (slash == std::string_view::npos) continue;
    HANSA_TRY(PullBatchRecord record, decode<PullBatchRecord>(entry.value));
    batches.push_back(
        {std::string(rest.substr(0, slash)), std::string(rest.substr(slash + 1)), std::move(record), entry.mod});
  }
  return batches;
}

Result<std::optional<Stored<FoldedRecord>>> Snapshot::folded(std::string_view id) {
  return find_stored<FoldedRecord>(*this, keys::folded(id));
}

Result<std::optional<Stored<StatsRecord>>> Snapshot::stats(const oci::RepositoryName& name) {
  return find_stored<StatsRecord>(*this, keys::stats(name));
}

Result<Revision> Snapshot::referenced_since(const oci::Digest& d) {
  HANSA_TRY(const Id digest, digest_id(d));
  if (digest == 0) return Revision{0};
  HANSA_TRY(const Id since, lookup(since_query, digest));
  return unsigned_of(since);
}

Result<Revision> Snapshot::referenced_since_estimate(const oci::Digest& d) {
  HANSA_TRY(const Id digest, digest_id(d));
  if (digest == 0) return Revision{0};
  HANSA_TRY(const Id since, lookup(since_estimate_query, digest));
  return unsigned_of(since);
}

Result<bool> Snapshot::is_visible(const oci::Digest& d) {
  HANSA_TRY(const Id digest, digest_id(d));
  if (digest == 0) return false;
  HANSA_TRY(const Id visible,
            lookup("SELECT EXISTS(SELECT 1 FROM catalog_link WHERE digest=?1 AND gone=0) "
                   "OR EXISTS(SELECT 1 FROM catalog_parent WHERE digest=?1 AND manifest_create>0) "
                   "OR EXISTS(SELECT 1 FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
                   "WHERE r.digest=?1 AND r.kind<2 AND h.manifest_create>0)",
                   digest));
  return visible != 0;
}

Result<std::uint64_t> Snapshot::size_of(const oci::Digest& d) {
  HANSA_TRY(const Id digest, digest_id(d));
  if (digest == 0) return std::uint64_t{0};
  HANSA_TRY(const Id size, lookup("SELECT coalesce("
                                  "(SELECT size FROM catalog_link WHERE digest=?1 AND gone=0 LIMIT 1),"
                                  "(SELECT size FROM catalog_ref WHERE digest=?1 AND kind<2 LIMIT 1),"
                                  "(SELECT size FROM catalog_parent WHERE digest=?1 LIMIT 1), 0)",
                                  digest));
  return unsigned_of(size);
}

Result<DigestPage> Snapshot::referenced_digests(std::int64_t after, std::size_t limit) {
  DigestPage page;
  std::vector<std::pair<Id, oci::Digest>> rows;
  {
    HANSA_TRY(auto list,
              read_->connection().prepare("SELECT id, name FROM catalog_digest WHERE id>?1 ORDER BY id LIMIT ?2"));
    list.bind(1, after).bind(2, static_cast<std::int64_t>(limit));
    while (true) {
      HANSA_TRY(const bool row, list.step());
      if (!row) break;
      HANSA_TRY(oci::Digest digest, digest_from_blob(list.column_blob(1)));
      rows.emplace_back(list.column_int(0), std::move(digest));
    }
  }
  if (rows.size() == limit) page.next = rows.back().first;
  for (auto& [id, digest] : rows) {
    HANSA_TRY(const Id since, lookup(since_estimate_query, id));
    if (since != 0) page.digests.push_back(std::move(digest));
  }
  return page;
}

}  // namespace hansa::catalog
