// Applies one ChangeSet to the view's tables (see View). An Applier lives for one View::apply() call.
//
// A record that cannot be decoded is not an error here, because it would stop the view of every node for good. Only
// the requests that read the record fail.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "catalog/records/records.h"
#include "catalog/view/usage_counter.h"
#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

class Applier {
 public:
  // Returns the manifest supplied for a manifest key (View::supply()), or null.
  using Supplied = std::function<std::shared_ptr<const oci::Manifest>(const std::string& manifest_key)>;
  Applier(meta::sqlite::Connection& connection, Revision revision, Supplied supplied)
      : connection_(connection), revision_(revision), supplied_(std::move(supplied)) {}

  Result<void> change(const meta::Change& change);
  // Returns the digests that have lost a reference. Call it before finish().
  Result<std::vector<oci::Digest>> released();
  // Updates the counters and deletes interned digests that are no longer used.
  Result<void> finish();

 private:
  struct Delta {  // Counter changes of one repository.
    std::int64_t manifests = 0;
    std::int64_t tags = 0;
    std::int64_t links = 0;
    std::int64_t tombstones = 0;
    std::int64_t unloaded = 0;
    bool lost_guard = false;  // Its record was deleted.
  };
  // A manifest, its tombstone, or both.
  struct ParentRow {
    std::int64_t id = 0;
    Revision manifest_create = 0;
    Revision tombstone_mod = 0;
    bool loaded = true;
    std::int64_t subject = 0;
    std::int64_t media = 0;
  };

  Result<void> manifest(const meta::Change& change, std::int64_t repo, const oci::Digest& digest);
  Result<void> manifest_removed(std::int64_t repo, const oci::Digest& digest);
  Result<void> tombstone(const meta::Change& change, std::int64_t repo, const oci::Digest& digest);
  Result<void> tag(const meta::Change& change, std::int64_t repo, std::string_view name);
  Result<void> tag_lost(std::int64_t repo, std::int64_t digest, Revision tag_mod);
  Result<void> link(const meta::Change& change, std::int64_t repo, const oci::Digest& digest);
  Result<void> skip_unreadable(std::int64_t repo);

  Result<std::int64_t> intern_repo(std::string_view name);
  Result<std::int64_t> intern_digest(const oci::Digest& digest);
  Result<std::int64_t> intern_media(std::string_view name);
  Result<std::int64_t> find_digest(const oci::Digest& digest);            // Returns 0 if absent.
  Result<ParentRow> find_parent(std::int64_t repo, std::int64_t digest);  // The id is 0 if absent.
  // `deleted` is set if the record comes from a tombstone.
  Result<ParentRow> ensure_parent(std::int64_t repo, const oci::Digest& digest, const std::string& manifest_key,
                                  const ManifestRecord& record, std::optional<Revision> deleted = std::nullopt);
  Result<void> follow_record(const ManifestRecord& record, ParentRow& parent);
  Result<bool> load(std::int64_t repo, std::int64_t parent, const std::string& manifest_key,
                    const ManifestRecord& record);
  Result<void> insert_reference(std::int64_t repo, std::int64_t parent, const ReferenceItem& item);
  Result<void> drop_parent(std::int64_t repo, std::int64_t digest, const ParentRow& parent);
  Result<void> flush(std::int64_t repo, const Delta& delta);
  Result<void> release(std::int64_t digest);
  Result<void> put_referrer(std::int64_t repo, std::int64_t parent, const oci::Digest& digest,
                            const ManifestRecord& record);
  Result<void> drop_referrer(std::int64_t parent);

  meta::sqlite::Connection& connection_;
  Revision revision_;
  Supplied supplied_;
  UsageCounter usage_{connection_};
  std::map<std::int64_t, Delta> deltas_;  // Has an entry for every repository that changed.
  std::set<std::int64_t> maybe_free_;     // Digests that lost a reference.
  std::string last_repo_;                 // Cached because a change set usually affects one repository.
  std::int64_t last_repo_id_ = 0;
};

}  // namespace hansa::catalog
