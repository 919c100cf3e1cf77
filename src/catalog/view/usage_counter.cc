#include "catalog/view/usage_counter.h"

#include <algorithm>
#include <string>

#include "catalog/query/usage.h"
#include "catalog/view/interning.h"
#include "catalog/view/kind_table.h"
#include "catalog/view/parent_marks.h"

namespace hansa::catalog {
namespace {

constexpr std::int64_t registry_usage = 0;
constexpr std::size_t max_unwritten_uses = 10'000;  // More are written early, to bound the memory of a large change.

// `counted` in catalog_parent says what a parent has added to the tables, so that exactly that is taken away again. It
// is 0 for nothing. Otherwise it is 1 + the BlobUse, plus this if the references were loaded.
constexpr std::int64_t counted_with_references = 8;
constexpr std::int64_t counted_as_untagged = 1 + std::to_underlying(BlobUse::untagged) + counted_with_references;

}  // namespace

struct UsageCounter::Parent {
  std::int64_t id = 0;
  std::int64_t repo = 0;
  std::int64_t digest = 0;
  std::int64_t size = 0;
  bool changes_links = false;  // Its references are new or about to go.
};

Result<BlobUses> read_blob_uses(meta::sqlite::Connection& connection, const UsageKey& key) {
  HANSA_TRY(auto find,
            connection.prepare("SELECT stored, tagged, untagged, kept, mirrored, waiting, unattached, deleted "
                               "FROM catalog_usage_blob WHERE digest=?1 AND usage=?2 AND size=?3"));
  HANSA_TRY(const bool found, find.bind(1, key.digest).bind(2, key.usage).bind(3, key.size).step());
  BlobUses uses;
  if (!found) return uses;
  uses.stored = find.column_int(0);
  for (int column = 1; std::int64_t& count : uses.by_use) count = find.column_int(column++);
  return uses;
}

Result<void> UsageCounter::note_parent(std::int64_t repo, std::int64_t digest) {
  HANSA_TRY(auto find, connection_.prepare("SELECT id FROM catalog_parent WHERE digest=?1 AND repo=?2"));
  HANSA_TRY(const bool found, find.bind(1, digest).bind(2, repo).step());
  if (found) note_parent(find.column_int(0));
  return {};
}

Result<void> UsageCounter::note_dependents(std::int64_t parent) {
  HANSA_TRY(const auto dependents, dependents_of(connection_, parent));
  parents_.insert(dependents.begin(), dependents.end());
  return {};
}

Result<void> UsageCounter::note_holds(std::string_view entry_key) {
  HANSA_TRY(auto entry, connection_.prepare("SELECT r.id, a.digests FROM catalog_activity a CROSS JOIN catalog_repo r "
                                            "ON r.name=a.scope WHERE a.key=?1 AND a.kind=2"));
  HANSA_TRY(const bool keeps, entry.bind(1, entry_key).step());
  if (!keeps) return {};
  // The digests follow each other without a separator.
  for (std::string_view rest = entry.column_text(1); !rest.empty();) {
    const std::string_view text = rest.substr(0, rest.find("sha", 1));
    rest.remove_prefix(text.size());
    const auto digest = oci::Digest::parse(text);
    if (!digest) continue;
    const std::string name = digest_blob(*digest);
    HANSA_TRY(auto find, connection_.prepare("SELECT id FROM catalog_digest WHERE name=?1"));
    HANSA_TRY(const bool known, find.bind(1, as_bytes(name)).step());
    if (known) HANSA_RETURN_IF_ERROR(note_parent(entry.column_int(0), find.column_int(0)));
  }
  return {};
}

Result<void> UsageCounter::remove_parent(std::int64_t parent) {
  HANSA_RETURN_IF_ERROR(note_dependents(parent));
  return recount(parent, true);
}

Result<void> UsageCounter::count_link(std::int64_t repo, std::int64_t digest, std::int64_t step) {
  HANSA_TRY(const std::int64_t usage, usage_of(repo));
  HANSA_TRY(auto find,
            connection_.prepare("SELECT size, gone, mirrored FROM catalog_link WHERE digest=?1 AND repo=?2"));
  HANSA_TRY(const bool found, find.bind(1, digest).bind(2, repo).step());
  if (!found) return {};
  const bool gone = find.column_int(1) != 0;
  const BlobUse use = gone ? BlobUse::deleted : find.column_int(2) != 0 ? BlobUse::mirrored : BlobUse::unattached;
  count_use({digest, usage, find.column_int(0)}, repo, use, !gone, step);
  links_.emplace(repo, digest);
  return {};
}

Result<void> UsageCounter::finish() {
  HANSA_RETURN_IF_ERROR(update_marks(connection_, parents_));
  for (const std::int64_t parent : parents_) {
    HANSA_RETURN_IF_ERROR(recount(parent, false));
    if (uses_.size() > max_unwritten_uses) HANSA_RETURN_IF_ERROR(write_blobs());
  }
  HANSA_RETURN_IF_ERROR(write_blobs());
  for (const auto& [usage, change] : spaces_) {
    if (change == SpaceChange{}) continue;
    if (usage < 0) {
      HANSA_RETURN_IF_ERROR(write_repository_space(usage, change));
      continue;
    }
    HANSA_TRY(auto add, connection_.prepare("UPDATE catalog_usage SET unloaded=unloaded+?2, tagged=tagged+?3, "
                                            "untagged=untagged+?4, kept=kept+?5, mirrored=mirrored+?6, "
                                            "waiting=waiting+?7, unattached=unattached+?8 WHERE id=?1"));
    add.bind(1, usage).bind(2, change.unloaded);
    for (int parameter = 3; const std::int64_t bytes : change.bytes) add.bind(parameter++, bytes);
    HANSA_RETURN_IF_ERROR(add.run());
  }
  return {};
}

Result<void> UsageCounter::write_repository_space(std::int64_t usage, const SpaceChange& change) {
  HANSA_TRY(auto add, connection_.prepare("INSERT INTO catalog_repo_usage VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7) "
                                          "ON CONFLICT(id) DO UPDATE SET tagged=tagged+?2, untagged=untagged+?3, "
                                          "kept=kept+?4, mirrored=mirrored+?5, waiting=waiting+?6, "
                                          "unattached=unattached+?7"));
  add.bind(1, usage);
  for (int parameter = 2; const std::int64_t bytes : change.bytes) add.bind(parameter++, bytes);
  HANSA_RETURN_IF_ERROR(add.run());
  if (std::ranges::max(change.bytes) > 0) return {};
  HANSA_TRY(auto remove, connection_.prepare("DELETE FROM catalog_repo_usage WHERE id=?1 AND "
                                             "tagged+untagged+kept+mirrored+waiting+unattached=0"));
  return remove.bind(1, usage).run();
}

Result<std::int64_t> UsageCounter::usage_of(std::int64_t repo) {
  if (const auto known = usage_of_repo_.find(repo); known != usage_of_repo_.end()) return known->second;
  HANSA_TRY(auto repository, connection_.prepare("SELECT name FROM catalog_repo WHERE id=?1"));
  HANSA_RETURN_IF_ERROR(repository.bind(1, repo).step());
  const std::string name(namespace_of(repository.column_text(0)));
  HANSA_TRY(auto find, connection_.prepare("SELECT id FROM catalog_usage WHERE name=?1"));
  HANSA_TRY(const bool found, find.bind(1, name).step());
  if (found) return usage_of_repo_[repo] = find.column_int(0);
  HANSA_TRY(auto insert, connection_.prepare("INSERT INTO catalog_usage(name) VALUES(?1)"));
  HANSA_RETURN_IF_ERROR(insert.bind(1, name).run());
  return usage_of_repo_[repo] = connection_.last_insert_id();
}

Result<void> UsageCounter::recount(std::int64_t id, bool is_removed) {
  HANSA_TRY(auto find, connection_.prepare("SELECT repo, digest, size, counted, loaded, manifest_create>0, "
                                           "tagged, held, is_cache AND NOT EXISTS(SELECT 1 FROM catalog_tag t "
                                           "WHERE t.digest=h.digest AND t.repo=h.repo AND t.mod>=h.manifest_create) "
                                           "FROM catalog_parent h WHERE id=?1"));
  HANSA_TRY(const bool found, find.bind(1, id).step());
  if (!found) return {};
  const auto flag = [&find](int column) { return find.column_int(column) != 0; };
  // A build cache needs a tag of its own. Through an index, it could return to the quota without a check of its layers.
  const BlobUse if_present = flag(8) ? BlobUse::waiting : flag(6) ? BlobUse::tagged : BlobUse::untagged;
  const BlobUse if_deleted = flag(7) ? BlobUse::kept : BlobUse::waiting;
  HANSA_TRY(const auto kind, kind_in_view(connection_, find.column_int(0)));
  const BlobUse use = kind == RepositoryKind::cache ? BlobUse::mirrored : flag(5) ? if_present : if_deleted;
  const std::int64_t before = find.column_int(3);
  const std::int64_t after = is_removed ? 0 : 1 + std::to_underlying(use) + (flag(4) ? counted_with_references : 0);
  if (before == after) return {};
  const Parent parent{.id = id,
                      .repo = find.column_int(0),
                      .digest = find.column_int(1),
                      .size = find.column_int(2),
                      .changes_links = std::min(before, after) < counted_with_references};
  find.reset();
  HANSA_RETURN_IF_ERROR(count_parent(parent, before, -1));
  HANSA_RETURN_IF_ERROR(count_parent(parent, after, 1));
  if (before == counted_as_untagged || after == counted_as_untagged) {
    const std::string_view sql =
        after == counted_as_untagged
            ? "INSERT OR REPLACE INTO catalog_untagged VALUES(?1, (SELECT name FROM catalog_digest WHERE id=?2))"
            : "DELETE FROM catalog_untagged WHERE repo=?1 AND name=(SELECT name FROM catalog_digest WHERE id=?2)";
    HANSA_TRY(auto row, connection_.prepare(sql));
    HANSA_RETURN_IF_ERROR(row.bind(1, parent.repo).bind(2, parent.digest).run());
  }
  HANSA_TRY(auto mark, connection_.prepare("UPDATE catalog_parent SET counted=?2 WHERE id=?1"));
  return mark.bind(1, id).bind(2, after).run();
}

Result<void> UsageCounter::count_parent(const Parent& parent, std::int64_t counted, std::int64_t step) {
  if (counted == 0) return {};
  HANSA_TRY(const std::int64_t usage, usage_of(parent.repo));
  const auto use = static_cast<BlobUse>(counted % counted_with_references - 1);
  const auto count = [&](std::int64_t digest, std::int64_t size, bool proves) {
    count_use({digest, usage, size}, parent.repo, use, proves, step);
    if (parent.changes_links) links_.emplace(parent.repo, digest);
  };
  count(parent.digest, parent.size, true);
  if (counted < counted_with_references) {
    for (const std::int64_t row : {usage, registry_usage}) spaces_[row].unloaded += use <= BlobUse::untagged ? step : 0;
    return {};
  }
  HANSA_TRY(auto list, connection_.prepare("SELECT digest, size, kind FROM catalog_ref WHERE parent=?1"));
  list.bind(1, parent.id);
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return {};
    count(list.column_int(0), list.column_int(1), is_required(static_cast<ReferenceKind>(list.column_int(2))));
  }
}

void UsageCounter::count_use(UsageKey key, std::int64_t repo, BlobUse use, bool proves, std::int64_t step) {
  const std::int64_t size = signed_of(std::min(unsigned_of(key.size), max_counted_size));
  for (const std::int64_t usage : {key.usage, registry_usage, -repo}) {
    BlobUses& change = uses_[{key.digest, usage, size}];
    change.by_use[std::to_underlying(use)] += step;
    if (proves) change.stored += step;
  }
}

Result<void> UsageCounter::write_blobs() {
  for (const auto& [key, change] : std::exchange(uses_, {})) HANSA_RETURN_IF_ERROR(write_uses(key, change));
  for (const auto& [repo, digest] : std::exchange(links_, {})) HANSA_RETURN_IF_ERROR(write_unattached(repo, digest));
  return {};
}

Result<void> UsageCounter::write_uses(const UsageKey& key, const BlobUses& change) {
  if (change == BlobUses{}) return {};
  HANSA_TRY(BlobUses uses, read_blob_uses(connection_, key));
  auto& bytes = spaces_[key.usage].bytes;
  if (const auto part = uses.part()) bytes[std::to_underlying(*part)] -= key.size;
  uses.stored += change.stored;
  std::ranges::transform(uses.by_use, change.by_use, uses.by_use.begin(), std::plus<>());
  if (const auto part = uses.part()) bytes[std::to_underlying(*part)] += key.size;
  if (uses == BlobUses{}) {
    HANSA_TRY(auto remove,
              connection_.prepare("DELETE FROM catalog_usage_blob WHERE digest=?1 AND usage=?2 AND size=?3"));
    return remove.bind(1, key.digest).bind(2, key.usage).bind(3, key.size).run();
  }
  HANSA_TRY(auto put, connection_.prepare("INSERT OR REPLACE INTO catalog_usage_blob "
                                          "VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)"));
  put.bind(1, key.digest).bind(2, key.usage).bind(3, key.size).bind(4, uses.stored);
  for (int parameter = 5; const std::int64_t count : uses.by_use) put.bind(parameter++, count);
  return put.run();
}

Result<void> UsageCounter::write_unattached(std::int64_t repo, std::int64_t digest) {
  HANSA_TRY(auto sizes,
            connection_.prepare(
                "SELECT (SELECT size FROM catalog_unattached WHERE repo=?1 AND digest=?2), "
                "(SELECT size FROM catalog_link l WHERE digest=?2 AND repo=?1 AND gone=0 AND mirrored=0 "
                "AND NOT EXISTS(SELECT 1 FROM catalog_ref r WHERE r.digest=?2 AND r.repo=?1 AND (r.kind<2 OR "
                "r.size=l.size)) AND NOT EXISTS(SELECT 1 FROM catalog_parent h WHERE h.digest=?2 AND h.repo=?1))"));
  HANSA_RETURN_IF_ERROR(sizes.bind(1, repo).bind(2, digest).step());
  const std::int64_t before = sizes.column_int(0);  // Null reads as 0, so an empty blob has no row.
  const std::int64_t after = sizes.column_int(1);
  sizes.reset();
  if (before == after) return {};
  HANSA_TRY(auto row,
            connection_.prepare(after == 0 ? "DELETE FROM catalog_unattached WHERE repo=?1 AND digest=?2"
                                           : "INSERT OR REPLACE INTO catalog_unattached "
                                             "VALUES(?1, ?2, ?3, (SELECT name FROM catalog_digest WHERE id=?2))"));
  if (after != 0) row.bind(3, after);
  HANSA_RETURN_IF_ERROR(row.bind(1, repo).bind(2, digest).run());
  HANSA_TRY(auto sum, connection_.prepare("UPDATE catalog_repo SET unattached=unattached+?2 WHERE id=?1"));
  return sum.bind(1, repo).bind(2, after - before).run();
}

}  // namespace hansa::catalog
