// UsageCounter maintains the view's account of space (see catalog/query/usage.h). It lives for one change set, of whose
// changes the Applier tells it. Its time is proportional to the references of the manifests that change their part.
//
// Repositories, digests and parents are named by the view's ids. The methods fail only with the errors of SQLite.
//
// Thread safety: as for the connection.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "catalog/view/space.h"
#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

// catalog_usage has a Space for each namespace, and one with an empty name for the registry. catalog_usage_blob has
// their BlobUses. The size is part of its key, because a descriptor of absent content can declare any size for any
// digest. catalog_unattached lists the pushed links that no parent in their repository references, and
// catalog_untagged the loaded manifests that count as untagged. Both repeat the digest's name, to be listed by it.
//
// catalog_repo_usage has the Space of each repository that stores anything. Its id, which is also `usage` in
// catalog_usage_blob, is the negated id of the repository.
inline constexpr std::string_view usage_schema = R"sql(
DROP TABLE IF EXISTS catalog_usage;
DROP TABLE IF EXISTS catalog_usage_blob;
DROP TABLE IF EXISTS catalog_repo_usage;
DROP TABLE IF EXISTS catalog_unattached;
DROP TABLE IF EXISTS catalog_untagged;
CREATE TABLE catalog_usage(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, tagged INTEGER NOT NULL DEFAULT 0,
  untagged INTEGER NOT NULL DEFAULT 0, kept INTEGER NOT NULL DEFAULT 0, mirrored INTEGER NOT NULL DEFAULT 0,
  waiting INTEGER NOT NULL DEFAULT 0, unattached INTEGER NOT NULL DEFAULT 0, unloaded INTEGER NOT NULL DEFAULT 0);
CREATE INDEX catalog_usage_kept ON catalog_usage(kept) WHERE kept>0;
INSERT INTO catalog_usage(id, name) VALUES(0, '');
CREATE TABLE catalog_repo_usage(id INTEGER PRIMARY KEY, tagged INTEGER NOT NULL, untagged INTEGER NOT NULL,
  kept INTEGER NOT NULL, mirrored INTEGER NOT NULL, waiting INTEGER NOT NULL, unattached INTEGER NOT NULL);
CREATE TABLE catalog_usage_blob(digest INTEGER NOT NULL, usage INTEGER NOT NULL, size INTEGER NOT NULL,
  stored INTEGER NOT NULL, tagged INTEGER NOT NULL, untagged INTEGER NOT NULL, kept INTEGER NOT NULL,
  mirrored INTEGER NOT NULL, waiting INTEGER NOT NULL, unattached INTEGER NOT NULL, deleted INTEGER NOT NULL,
  PRIMARY KEY(digest, usage, size)) WITHOUT ROWID;
CREATE TABLE catalog_unattached(repo INTEGER NOT NULL, digest INTEGER NOT NULL, size INTEGER NOT NULL,
  name BLOB NOT NULL, PRIMARY KEY(repo, digest)) WITHOUT ROWID;
CREATE INDEX catalog_unattached_name ON catalog_unattached(repo, name);
CREATE TABLE catalog_untagged(repo INTEGER NOT NULL, name BLOB NOT NULL, PRIMARY KEY(repo, name)) WITHOUT ROWID;
)sql";

struct UsageKey {  // Of catalog_usage_blob.
  std::int64_t digest = 0;
  std::int64_t usage = 0;
  std::int64_t size = 0;
  auto operator<=>(const UsageKey&) const = default;
};
Result<BlobUses> read_blob_uses(meta::sqlite::Connection& connection, const UsageKey& key);

class UsageCounter {
 public:
  explicit UsageCounter(meta::sqlite::Connection& connection) : connection_(connection) {}

  // These note a parent whose row or tags have changed. The second does nothing if there is no such parent.
  void note_parent(std::int64_t parent) { parents_.insert(parent); }
  Result<void> note_parent(std::int64_t repo, std::int64_t digest);
  // Notes its children and referrers.
  Result<void> note_dependents(std::int64_t parent);
  // Notes the parents that an entry of the activity log may keep. Call it before and after the entry changes.
  Result<void> note_holds(std::string_view entry_key);
  // Call it before the rows of the parent and its references are deleted.
  Result<void> remove_parent(std::int64_t parent);
  // Call it with -1 before the row of a link changes, and with 1 afterwards.
  Result<void> count_link(std::int64_t repo, std::int64_t digest, std::int64_t step);
  // Writes the tables.
  Result<void> finish();

 private:
  struct Parent;
  struct SpaceChange {
    std::array<std::int64_t, space_parts.size()> bytes{};
    std::int64_t unloaded = 0;
    bool operator==(const SpaceChange&) const = default;
  };

  Result<std::int64_t> usage_of(std::int64_t repo);
  Result<void> recount(std::int64_t parent, bool is_removed);
  Result<void> count_parent(const Parent& parent, std::int64_t counted, std::int64_t step);
  void count_use(UsageKey key, std::int64_t repo, BlobUse use, bool proves, std::int64_t step);
  Result<void> write_uses(const UsageKey& key, const BlobUses& change);
  Result<void> write_unattached(std::int64_t repo, std::int64_t digest);
  Result<void> write_blobs();
  Result<void> write_repository_space(std::int64_t usage, const SpaceChange& change);

  meta::sqlite::Connection& connection_;
  std::set<std::int64_t> parents_;
  std::set<std::pair<std::int64_t, std::int64_t>> links_;  // By repository and digest. They may have become unattached.
  std::map<UsageKey, BlobUses> uses_;                      // Changes that are not written yet, like the next.
  std::map<std::int64_t, SpaceChange> spaces_;
  std::map<std::int64_t, std::int64_t> usage_of_repo_;
};

}  // namespace hansa::catalog
