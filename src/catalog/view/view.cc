#include "catalog/view/view.h"

#include "base/assert.h"
#include "catalog/view/activity_tables.h"
#include "catalog/view/applier.h"
#include "catalog/view/usage_counter.h"

namespace hansa::catalog {

namespace {

// Tables with composite keys are WITHOUT ROWID, so the primary key is the table. SQLite keeps no statistics here, so
// every query must constrain columns in the order of one of these keys.
constexpr std::string_view schema = R"sql(
DROP TABLE IF EXISTS catalog_repo;
DROP TABLE IF EXISTS catalog_kind;
DROP TABLE IF EXISTS catalog_digest;
DROP TABLE IF EXISTS catalog_media;
DROP TABLE IF EXISTS catalog_parent;
DROP TABLE IF EXISTS catalog_ref;
DROP TABLE IF EXISTS catalog_referrer;
DROP TABLE IF EXISTS catalog_tag;
DROP TABLE IF EXISTS catalog_link;
DROP TABLE IF EXISTS catalog_total;
CREATE TABLE catalog_repo(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, manifests INTEGER NOT NULL,
  tags INTEGER NOT NULL, links INTEGER NOT NULL, tombstones INTEGER NOT NULL, unloaded INTEGER NOT NULL,
  touched INTEGER NOT NULL, unattached INTEGER NOT NULL DEFAULT 0);
CREATE INDEX catalog_repo_listed ON catalog_repo(name) WHERE manifests+links>0;
CREATE TABLE catalog_kind(name TEXT PRIMARY KEY, is_cache INTEGER NOT NULL) WITHOUT ROWID;
CREATE TABLE catalog_digest(id INTEGER PRIMARY KEY, name BLOB NOT NULL UNIQUE);
CREATE TABLE catalog_media(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE);
CREATE TABLE catalog_parent(id INTEGER PRIMARY KEY, repo INTEGER NOT NULL, digest INTEGER NOT NULL,
  manifest_create INTEGER NOT NULL, manifest_mod INTEGER NOT NULL, tombstone_mod INTEGER NOT NULL,
  lost INTEGER NOT NULL,
  loaded INTEGER NOT NULL, subject INTEGER NOT NULL, is_index INTEGER NOT NULL, media INTEGER NOT NULL,
  tag_lost INTEGER NOT NULL DEFAULT 0, is_cache INTEGER NOT NULL DEFAULT 0,
  size INTEGER NOT NULL, outside_quota INTEGER NOT NULL DEFAULT 0, counted INTEGER NOT NULL DEFAULT 0,
  state INTEGER NOT NULL DEFAULT 0, tagged INTEGER NOT NULL DEFAULT 0, held INTEGER NOT NULL DEFAULT 0,
  shows_blobs INTEGER NOT NULL DEFAULT 0, UNIQUE(digest, repo));
CREATE INDEX catalog_parent_repo ON catalog_parent(repo);
CREATE INDEX catalog_parent_untagged ON catalog_parent(repo) WHERE tagged=0;
CREATE INDEX catalog_parent_subject ON catalog_parent(subject, repo, manifest_create) WHERE subject>0;
CREATE INDEX catalog_parent_unloaded ON catalog_parent(id) WHERE loaded=0;
CREATE TABLE catalog_ref(digest INTEGER NOT NULL, repo INTEGER NOT NULL, parent INTEGER NOT NULL, kind INTEGER NOT NULL,
  size INTEGER NOT NULL, media INTEGER NOT NULL, PRIMARY KEY(digest, repo, parent, kind)) WITHOUT ROWID;
CREATE INDEX catalog_ref_parent ON catalog_ref(parent);
CREATE TABLE catalog_referrer(repo INTEGER NOT NULL, subject INTEGER NOT NULL, name BLOB NOT NULL,
  artifact_type TEXT NOT NULL, parent INTEGER NOT NULL, PRIMARY KEY(subject, repo, name)) WITHOUT ROWID;
CREATE INDEX catalog_referrer_parent ON catalog_referrer(parent);
CREATE TABLE catalog_tag(repo INTEGER NOT NULL, name TEXT NOT NULL, digest INTEGER NOT NULL, mod INTEGER NOT NULL,
  PRIMARY KEY(repo, name)) WITHOUT ROWID;
CREATE INDEX catalog_tag_digest ON catalog_tag(digest, repo, mod);
CREATE TABLE catalog_link(digest INTEGER NOT NULL, repo INTEGER NOT NULL, mod INTEGER NOT NULL, size INTEGER NOT NULL,
  gone INTEGER NOT NULL, mirrored INTEGER NOT NULL, PRIMARY KEY(digest, repo)) WITHOUT ROWID;
CREATE INDEX catalog_link_repo ON catalog_link(repo, digest);
CREATE TABLE catalog_total(repositories INTEGER NOT NULL, manifests INTEGER NOT NULL, tags INTEGER NOT NULL,
  links INTEGER NOT NULL);
INSERT INTO catalog_total VALUES(0, 0, 0, 0);
)sql";

// With secure_delete, which is the default of Debian's SQLite, DROP TABLE copies all pages of the table into a journal
// in memory. A DELETE of all rows needs no such journal.
Result<void> empty_catalog_tables(meta::sqlite::Connection& connection) {
  HANSA_TRY(auto list, connection.prepare("SELECT group_concat('DELETE FROM '||name, ';') FROM sqlite_schema "
                                          "WHERE type='table' AND name GLOB 'catalog_*'"));
  HANSA_RETURN_IF_ERROR(list.step());
  const std::string statements(list.column_text(0));
  list.reset();
  return connection.execute(statements);
}

}  // namespace

Result<void> View::create(meta::sqlite::Connection& connection) {
  released_.add_all();
  HANSA_RETURN_IF_ERROR(empty_catalog_tables(connection));
  HANSA_RETURN_IF_ERROR(connection.execute(schema));
  HANSA_RETURN_IF_ERROR(create_activity_tables(connection));
  return connection.execute(usage_schema);
}

Result<void> View::apply(meta::sqlite::Connection& connection, const meta::ChangeSet& changes) {
  for (const meta::Change& change : changes.changes) {
    const auto repository = split_key(change.now.key).repository;
    if (!repository.empty()) changes_.record(repository, changes.revision);
  }
  Applier applier(connection, changes.revision, [this](const std::string& key) { return supplied(key); });
  for (const meta::Change& change : changes.changes) HANSA_RETURN_IF_ERROR(applier.change(change));
  HANSA_TRY(const auto released, applier.released());
  if (!released.empty()) released_at_ = changes.revision;
  released_.add(released);
  return applier.finish();
}

// A blob is noted before its transaction ends, so the caller may still see the reference. The blobs then stay noted.
oci::ChangedDigests::Taken View::take_released(meta::Revision visible) {
  auto taken = released_.take();
  if (visible >= released_at_) return taken;
  if (!taken) released_.add_all();
  if (taken) released_.add(std::vector(taken->begin(), taken->end()));
  return taken;
}

// A manifest may have been tagged and untagged during the missing history, also one that has a tombstone now.
Result<void> View::history_lost(meta::sqlite::Connection& connection, meta::Revision revision) {
  released_at_ = revision;
  released_.add_all();
  // Without OR FAIL, SQLite would keep a copy of the table in memory to undo this statement alone.
  HANSA_TRY(auto update, connection.prepare(
                             "UPDATE OR FAIL catalog_parent SET lost=CASE WHEN manifest_create>0 THEN ?1 ELSE 0 END"));
  return update.bind(1, static_cast<std::int64_t>(revision)).run();
}

View::Supply View::supply(const oci::RepositoryName& repository, const oci::Digest& digest,
                          std::shared_ptr<const oci::Manifest> manifest) {
  std::string key = keys::manifest(repository, digest);
  {
    const MutexLock lock(mutex_);
    Supplied& entry = supplied_[key];
    entry.users += 1;
    entry.manifest = std::move(manifest);
  }
  return Supply(*this, std::move(key));
}

std::shared_ptr<const oci::Manifest> View::supplied(const std::string& key) {
  const MutexLock lock(mutex_);
  const auto found = supplied_.find(key);
  return found == supplied_.end() ? nullptr : found->second.manifest;
}

void View::release(const std::string& key) {
  const MutexLock lock(mutex_);
  const auto found = supplied_.find(key);
  HANSA_ASSERT(found != supplied_.end(), "released references that were not supplied");
  found->second.users -= 1;
  if (found->second.users == 0) supplied_.erase(found);
}

View::Supply& View::Supply::operator=(Supply&& other) noexcept {
  std::swap(view_, other.view_);
  std::swap(key_, other.key_);
  return *this;
}

View::Supply::~Supply() {
  if (view_ != nullptr) view_->release(key_);
}

}  // namespace hansa::catalog
