#include "catalog/query/holds.h"

#include "catalog/view/interning.h"

namespace hansa::catalog {
namespace {

Result<std::map<std::string, std::uint64_t>> weights_by_name(meta::sqlite::Statement& list) {
  std::map<std::string, std::uint64_t> weights;
  while (true) {
    HANSA_TRY(const bool more, list.step());
    if (!more) return weights;
    weights.emplace(list.column_text(0), unsigned_of(list.column_int(1)));
  }
}

}  // namespace

Result<Revision> Holds::first_within(io::Duration time) {
  if (time <= io::Duration::zero()) return view_.revision() + 1;
  HANSA_TRY(const Stored<TickRecord>* tick, view_.gc_clock());
  Revision first = 0;
  for (const TickEntry& past : tick->record.past) {
    if (tick->record.measured_ms - past.measured_ms >= io::milliseconds_in(time)) first = past.mod;
  }
  return first;
}

Result<KeepingEntries> Holds::oldest(std::string_view group, Revision before, std::uint64_t weight) {
  const std::string sql = std::string("SELECT key, weight FROM catalog_activity WHERE kind=2 AND created<?1 ") +
                          (group.empty() ? "" : "AND grp=?2 ") + "ORDER BY created";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  list.bind(1, signed_of(before));
  if (!group.empty()) list.bind(2, group);
  KeepingEntries found;
  while (found.weight < weight) {
    HANSA_TRY(const bool more, list.step());
    if (!more) break;
    found.keys.emplace_back(list.column_text(0));
    found.weight += unsigned_of(list.column_int(1));
  }
  return found;
}

Result<std::map<std::string, std::uint64_t>> Holds::groups() {
  HANSA_TRY(auto list, view_.read_->connection().prepare("SELECT name, weight FROM catalog_kept WHERE name>='0'"));
  return weights_by_name(list);
}

Result<std::map<std::string, std::uint64_t>> Holds::repositories_of(std::string_view group) {
  HANSA_TRY(auto list,
            view_.read_->connection().prepare(
                "SELECT trim(name, '/'), weight FROM catalog_kept WHERE name>='/'||?1||'/' AND name<'/'||?1||'0'"));
  return weights_by_name(list.bind(1, group));
}

Result<std::string> Holds::next_group(std::string_view after) {
  // The rows of the repositories begin with '/', and precede those of the groups.
  HANSA_TRY(auto find,
            view_.read_->connection().prepare("SELECT min(name) FROM catalog_kept WHERE name>max(?1, '/~')"));
  HANSA_RETURN_IF_ERROR(find.bind(1, after).step());
  return std::string(find.column_text(0));
}

// The rows come in the order of the index. Any other order, or DISTINCT, would make SQLite copy them all into memory.
Result<void> Holds::visit(const oci::RepositoryName& name, const std::function<Result<void>(const Hold&)>& each) {
  HANSA_TRY(auto list,
            view_.read_->connection().prepare(
                "SELECT c.key, a.created, c.old FROM catalog_change c INDEXED BY catalog_change_keeps "
                "CROSS JOIN catalog_activity a ON a.key=c.key WHERE c.scope=?1 AND c.keeps=1 ORDER BY c.old"));
  list.bind(1, name.text());
  oci::Digest previous;
  std::set<std::string> entries;  // Those that hold `previous`. An entry has one row for each tag of the manifest.
  while (true) {
    HANSA_TRY(const bool more, list.step());
    if (!more) return {};
    HANSA_TRY(const oci::Digest digest, oci::Digest::parse(list.column_text(2)));
    if (std::exchange(previous, digest) != digest) entries.clear();
    const Hold hold{std::string(list.column_text(0)), unsigned_of(list.column_int(1)), digest};
    if (entries.insert(hold.key).second) HANSA_RETURN_IF_ERROR(each(hold));
  }
}

// A child or a non-distributable layer can declare any size, so only an uploaded blob counts for it.
Result<bool> Holds::count_once(Id repo, Id digest, CountedContent& counted) {
  if (!counted.manifests.emplace(repo, digest).second) return false;
  HANSA_TRY(auto list,
            view_.read_->connection().prepare(
                "SELECT digest, size FROM catalog_parent WHERE digest=?1 AND repo=?2 AND manifest_create=0 UNION ALL "
                "SELECT r.digest, CASE WHEN r.kind<2 THEN r.size ELSE l.size END FROM catalog_parent h "
                "CROSS JOIN catalog_ref r ON r.parent=h.id LEFT JOIN catalog_link l ON l.digest=r.digest AND l.repo=?2 "
                "WHERE h.digest=?1 AND h.repo=?2 AND h.manifest_create=0 AND (r.kind<2 OR l.gone=0)"));
  list.bind(1, digest).bind(2, repo);
  while (true) {
    HANSA_TRY(const bool more, list.step());
    if (!more) return true;
    if (!counted.blobs.insert(list.column_int(0)).second) continue;
    HANSA_TRY(const Id in_use, view_.lookup("SELECT 1 FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
                                            "WHERE r.digest=?1 AND r.repo=?2 AND h.manifest_create>0 LIMIT 1",
                                            list.column_int(0), repo));
    if (in_use == 0) counted.bytes += unsigned_of(list.column_int(1));
  }
}

Result<void> Holds::count_manifest(const oci::RepositoryName& name, const oci::Digest& digest,
                                   CountedContent& counted) {
  HANSA_TRY(const Id repo, view_.repo_id(name));
  HANSA_TRY(const Id id, view_.digest_id(digest));
  HANSA_RETURN_IF_ERROR(count_once(repo, id, counted));
  return {};
}

Result<void> Holds::count_image(const oci::RepositoryName& name, const oci::Digest& digest, CountedContent& counted) {
  HANSA_TRY(const Id repo, view_.repo_id(name));
  HANSA_TRY(const Id image, view_.digest_id(digest));
  for (std::vector<Id> open{image}; !open.empty();) {
    const Id next = open.back();
    open.pop_back();
    HANSA_TRY(const bool is_new, count_once(repo, next, counted));
    if (!is_new) continue;
    // This is History::keeps_tombstone() in the other direction.
    HANSA_TRY(auto parts,
              view_.read_->connection().prepare(
                  "SELECT digest FROM catalog_parent INDEXED BY catalog_parent_subject WHERE subject>0 AND subject=?1 "
                  "AND repo=?2 AND (manifest_create>0 OR state<>2) UNION ALL SELECT p.digest FROM catalog_parent h "
                  "CROSS JOIN catalog_ref r ON r.parent=h.id CROSS JOIN catalog_parent p ON p.digest=r.digest AND "
                  "p.repo=?2 WHERE h.digest=?1 AND h.repo=?2 AND h.is_index=1 AND r.kind<3 AND "
                  "(p.manifest_create>0 OR p.state<>2)"));
    parts.bind(1, next).bind(2, repo);
    while (true) {
      HANSA_TRY(const bool more, parts.step());
      if (!more) break;
      open.push_back(parts.column_int(0));
    }
  }
  return {};
}

Result<bool> Holds::is_counted(const oci::RepositoryName& name, const oci::Digest& digest,
                               const CountedContent& counted) {
  HANSA_TRY(const Id repo, view_.repo_id(name));
  HANSA_TRY(const Id id, view_.digest_id(digest));
  return counted.manifests.contains({repo, id});
}

}  // namespace hansa::catalog
