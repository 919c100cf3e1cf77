#include "catalog/view/usage_counter.h"

#include <algorithm>
#include <string>
#include <vector>

#include "catalog/query/usage.h"
#include "catalog/view/interning.h"

namespace hansa::catalog {
namespace {

struct UsedBlob {
  std::int64_t digest = 0;
  std::int64_t size = 0;
};

Result<std::int64_t> intern_usage(meta::sqlite::Connection& connection, std::string_view name) {
  {
    HANSA_TRY(auto find, connection.prepare("SELECT id FROM catalog_usage WHERE name=?1"));
    HANSA_TRY(const bool found, find.bind(1, name).step());
    if (found) return find.column_int(0);
  }
  HANSA_TRY(auto insert, connection.prepare("INSERT INTO catalog_usage(name, bytes, unloaded) VALUES(?1, 0, 0)"));
  HANSA_CHECK(insert.bind(1, name).run());
  return connection.last_insert_id();
}

Result<std::vector<UsedBlob>> stored_references(meta::sqlite::Connection& connection, std::int64_t parent) {
  HANSA_TRY(auto list, connection.prepare("SELECT digest, size FROM catalog_ref WHERE holder=?1"));
  list.bind(1, parent);
  std::vector<UsedBlob> blobs;
  while (true) {
    HANSA_TRY(const bool row, list.step());
    if (!row) return blobs;
    blobs.push_back({.digest = list.column_int(0), .size = list.column_int(1)});
  }
}

// Adds `step`, which is 1 or -1, to the uses of a blob. Returns the change of the namespace's bytes.
Result<std::int64_t> count_use(meta::sqlite::Connection& connection, std::int64_t usage, const UsedBlob& blob,
                               std::int64_t step) {
  const std::int64_t size = signed_of(std::min(unsigned_of(blob.size), max_counted_size));
  const auto changes_row = [&](std::string_view sql) -> Result<bool> {
    HANSA_TRY(auto statement, connection.prepare(sql));
    HANSA_CHECK(statement.bind(1, blob.digest).bind(2, usage).bind(3, size).run());
    return connection.changes() > 0;
  };
  if (step > 0) {
    HANSA_TRY(const bool first, changes_row("INSERT OR IGNORE INTO catalog_usage_blob VALUES(?1, ?2, ?3, 1)"));
    if (first) return size;
    HANSA_CHECK(changes_row("UPDATE catalog_usage_blob SET uses=uses+1 WHERE digest=?1 AND usage=?2 AND size=?3"));
    return 0;
  }
  HANSA_TRY(const bool last,
            changes_row("DELETE FROM catalog_usage_blob WHERE digest=?1 AND usage=?2 AND size=?3 AND uses=1"));
  if (last) return -size;
  HANSA_CHECK(changes_row("UPDATE catalog_usage_blob SET uses=uses-1 WHERE digest=?1 AND usage=?2 AND size=?3"));
  return 0;
}

}  // namespace

Result<void> count_usage(meta::sqlite::Connection& connection, std::int64_t parent, Counted wanted) {
  Counted present = Counted::nothing;
  UsedBlob body;
  std::string repository;
  {
    HANSA_TRY(auto find, connection.prepare("SELECT h.counted, h.digest, h.size, r.name FROM catalog_holder h "
                                            "CROSS JOIN catalog_repo r ON r.id=h.repo WHERE h.id=?1"));
    HANSA_TRY(const bool found, find.bind(1, parent).step());
    if (!found) return {};
    present = static_cast<Counted>(find.column_int(0));
    if (present == wanted) return {};
    body = {.digest = find.column_int(1), .size = find.column_int(2)};
    repository = find.column_text(3);
  }
  const bool is_kept = std::max(present, wanted) == Counted::kept;
  if (is_kept && std::min(present, wanted) != Counted::nothing) {
    HANSA_CHECK(count_usage(connection, parent, Counted::nothing));
    return count_usage(connection, parent, wanted);
  }
  std::vector<UsedBlob> blobs;
  if (std::max(present, wanted) >= Counted::everything) {
    HANSA_TRY(blobs, stored_references(connection, parent));
  }
  if (present == Counted::nothing || wanted == Counted::nothing) blobs.push_back(body);
  const std::string name(namespace_of(repository));
  HANSA_TRY(const std::int64_t usage, intern_usage(connection, is_kept ? kept_usage_name(name) : name));
  std::int64_t bytes = 0;
  for (const UsedBlob& blob : blobs) {
    HANSA_TRY(const std::int64_t change, count_use(connection, usage, blob, wanted > present ? 1 : -1));
    bytes += change;
  }
  const std::int64_t unloaded = std::int64_t{wanted == Counted::body} - std::int64_t{present == Counted::body};
  HANSA_TRY(auto total,
            connection.prepare("UPDATE catalog_usage SET bytes=bytes+?2, unloaded=unloaded+?3 WHERE id=?1"));
  HANSA_CHECK(total.bind(1, usage).bind(2, bytes).bind(3, unloaded).run());
  HANSA_TRY(auto mark, connection.prepare("UPDATE catalog_holder SET counted=?2 WHERE id=?1"));
  return mark.bind(1, parent).bind(2, static_cast<std::int64_t>(wanted)).run();
}

}  // namespace hansa::catalog
