// The view stores the catalog's records in SQLite tables, with the indexes that Snapshot needs. It is updated in the
// transaction that writes the records, and is rebuilt from them when its schema version changes. Digests, repository
// names and media types are interned as integers. The cost of a change depends only on the size of its record.
//
// clang-format off
//   catalog_repo(id, name, ...)                    counters per repository; `touched` is its last revision
//   catalog_digest(id, name)                       `name` is an algorithm byte and the hash, and sorts like the text
//   catalog_media(id, name)                        media types
//   catalog_parent(id, repo, digest, ...)          one row per parent, which is a manifest, its tombstone or both:
//                                                  their revisions, the subject, `lost`, `loaded` and a TombstoneState
//   catalog_ref(digest, repo, ..., kind, size)     one row per reference from a parent
//   catalog_referrer(repo, subject, name, ...)     existing manifests that have a subject, in digest order
//   catalog_tag(repo, name, digest, mod, ...)      tags, including invisible ones
//   catalog_link(digest, repo, mod, size, gone)    blob links
//   catalog_usage, catalog_usage_blob              the bytes of each namespace (usage_counter.h)
//   catalog_total(...)                             counters for the whole registry
// clang-format on
//
// activity_tables.h has the tables of the activity log.
//
// A manifest and its tombstone share one set of references. References that are too large for the record are passed to
// the view through supply(). A parent whose references are missing is "unloaded". Until it is loaded, only old
// tombstones are swept from its repository (see Snapshot::unloaded() and plan_load_references()).
//
// The subject of a parent is ManifestRecord::owning_subject(), so every query about lifetimes follows that rule. Only
// catalog_referrer, which serves the referrers API, has the subject of every referrer.
//
// `lost` is the revision at which a manifest last lost a visible tag. A rebuild or reload sets it to the current
// revision, so that an age is never overestimated (H6).
//
// Thread safety: apply() runs on the store's writer thread; supply() and take_released() may be called from any thread.
// The view must outlive the store.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "base/oci/changed_digests.h"
#include "catalog/query/changes.h"
#include "catalog/records/records.h"
#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

class View final : public meta::sqlite::Projection {
 public:
  std::string_view name() const override { return "catalog"; }
  int schema_version() const override { return 12; }
  Result<void> create(meta::sqlite::Connection& connection) override;
  Result<void> apply(meta::sqlite::Connection& connection, const meta::ChangeSet& changes) override;
  Result<void> history_lost(meta::sqlite::Connection& connection, meta::Revision revision) override;

  // Keeps a manifest's references available to the commit that writes its record. Destroy it once the outcome is known.
  class Supply {
   public:
    Supply() = default;
    Supply(View& view, std::string key) : view_(&view), key_(std::move(key)) {}
    Supply(Supply&& other) noexcept : view_(std::exchange(other.view_, nullptr)), key_(std::move(other.key_)) {}
    Supply& operator=(Supply&& other) noexcept;
    ~Supply();

   private:
    View* view_ = nullptr;
    std::string key_;
  };
  Supply supply(const oci::RepositoryName& repository, const oci::Digest& digest,
                std::shared_ptr<const oci::Manifest> manifest);
  const Changes& changes() const { return changes_; }
  // See Catalog::take_released_blobs(). `visible` is the revision of a snapshot that was taken before the call.
  oci::ChangedDigests::Taken take_released(meta::Revision visible);

 private:
  friend class Supply;
  struct Supplied {
    std::size_t users = 0;
    std::shared_ptr<const oci::Manifest> manifest;
  };
  std::shared_ptr<const oci::Manifest> supplied(const std::string& key);
  void release(const std::string& key);

  Changes changes_;
  oci::ChangedDigests released_;
  std::atomic<meta::Revision> released_at_ = 0;  // The last revision that added to released_.
  Mutex mutex_;
  // By manifest key.
  std::map<std::string, Supplied> supplied_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::catalog
