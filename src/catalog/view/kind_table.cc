#include "catalog/view/kind_table.h"

#include <vector>

namespace hansa::catalog {
namespace {

Result<std::vector<std::int64_t>> selected_ids(meta::sqlite::Statement& select) {
  std::vector<std::int64_t> ids;
  while (true) {
    HANSA_TRY(const bool row, select.step());
    if (!row) return ids;
    ids.push_back(select.column_int(0));
  }
}

Result<void> recount_for_kind(meta::sqlite::Connection& connection, UsageCounter& usage, std::int64_t repository,
                              std::int64_t is_cache) {
  HANSA_TRY(auto all_parents, connection.prepare("SELECT id FROM catalog_parent WHERE repo=?1"));
  HANSA_TRY(const auto parents, selected_ids(all_parents.bind(1, repository)));
  for (const std::int64_t parent : parents) usage.note_parent(parent);

  HANSA_TRY(auto other_links, connection.prepare("SELECT digest FROM catalog_link WHERE repo=?1 AND mirrored<>?2"));
  HANSA_TRY(const auto digests, selected_ids(other_links.bind(1, repository).bind(2, is_cache)));
  for (const std::int64_t digest : digests) {
    HANSA_RETURN_IF_ERROR(usage.count_link(repository, digest, -1));
    HANSA_TRY(auto update, connection.prepare("UPDATE catalog_link SET mirrored=?3 WHERE digest=?1 AND repo=?2"));
    HANSA_RETURN_IF_ERROR(update.bind(1, digest).bind(2, repository).bind(3, is_cache).run());
    HANSA_RETURN_IF_ERROR(usage.count_link(repository, digest, 1));
  }
  if (is_cache == 0) return {};
  // An eviction removes the files at once, so the tombstones of a cache must not show their blobs.
  HANSA_TRY(auto hide, connection.prepare("UPDATE catalog_parent SET shows_blobs=0 WHERE repo=?1"));
  return hide.bind(1, repository).run();
}

}  // namespace

Result<void> apply_kind(meta::sqlite::Connection& connection, UsageCounter& usage, std::string_view name,
                        const meta::Change& change) {
  if (change.deleted) {  // A cache loses its content first, and other content counts as hosted anyway.
    HANSA_TRY(auto remove, connection.prepare("DELETE FROM catalog_kind WHERE name=?1"));
    return remove.bind(1, name).run();
  }
  const KindRecord record = decode<KindRecord>(change.now.value).value_or(KindRecord{});
  const std::int64_t is_cache{record.kind == RepositoryKind::cache};
  HANSA_TRY(auto put, connection.prepare("INSERT OR REPLACE INTO catalog_kind VALUES(?1, ?2)"));
  HANSA_RETURN_IF_ERROR(put.bind(1, name).bind(2, is_cache).run());
  HANSA_TRY(auto find, connection.prepare("SELECT id FROM catalog_repo WHERE name=?1"));
  HANSA_TRY(const auto ids, selected_ids(find.bind(1, name)));
  return ids.empty() ? Result<void>() : recount_for_kind(connection, usage, ids.front(), is_cache);
}

Result<std::optional<RepositoryKind>> kind_in_view(meta::sqlite::Connection& connection, std::int64_t repository) {
  HANSA_TRY(auto find, connection.prepare("SELECT k.is_cache FROM catalog_repo r CROSS JOIN catalog_kind k "
                                          "ON k.name=r.name WHERE r.id=?1"));
  HANSA_TRY(const bool found, find.bind(1, repository).step());
  if (!found) return std::optional<RepositoryKind>();
  return std::optional(find.column_int(0) != 0 ? RepositoryKind::cache : RepositoryKind::hosted);
}

}  // namespace hansa::catalog
