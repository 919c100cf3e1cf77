// Snapshot runs the catalog's queries in one read transaction, so all results are from the same revision.
//
// The view may lag behind the store. Before the caller reports absence to a client, or reports a result that no commit
// checks again, it must take the snapshot after a Catalog::barrier() that started after the request arrived (H9).
//
// Queries return nullopt for something that does not exist, and fail only with store errors (unavailable, corrupt, io).
// Lists are in byte order. `after` is exclusive and need not exist.
//
// A "parent" is a manifest or tombstone that references a digest. A parent is "unloaded" if its references are missing
// from the view (see View).
//
// Thread safety: use from one thread and never across a suspension point. A long-lived snapshot prevents SQLite from
// resetting its WAL.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "catalog/query/decode_cache.h"
#include "catalog/query/pending_writes.h"
#include "catalog/query/record_reads.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"
#include "store/meta/sqlite/database.h"

namespace hansa::catalog {

struct RepositoryState {
  std::uint64_t manifests = 0;
  std::uint64_t tags = 0;   // Tag records, including invisible ones.
  std::uint64_t links = 0;  // Excludes `gone` links.
  std::uint64_t tombstones = 0;
  Revision touched = 0;        // Revision of the last change to any of its records except the push guard.
  std::uint64_t unloaded = 0;  // Unloaded parents. While there are any, only tombstones are swept (H15).
  bool populated() const { return manifests + links > 0; }  // Only populated repositories are listed.
};

struct ManifestState {  // The fields that a pull needs, available without decoding the record.
  oci::Digest digest;
  oci::ManifestKind kind = oci::ManifestKind::image;
  std::string media_type;
  std::uint64_t size = 0;
  Revision create = 0;
  Revision mod = 0;
};

struct TagState {
  ManifestState manifest;
  Revision mod = 0;  // Revision of the tag record.
};

// A blob is present in a repository if at least one of the three flags is set (H14).
// If no flag is set, a tombstone keeps the blob present (CoveredLinks::deleted_cover_of()).
struct BlobState {
  std::uint64_t size = 0;
  std::string media_type;  // As declared by a manifest in the repository, or application/octet-stream.
  // The repository has a link to it that is not `gone`.
  bool linked = false;
  bool referenced = false;  // A manifest in the repository references it, other than as a foreign blob.
  bool manifest = false;    // It is itself a manifest in the repository.
};

struct References {  // Of one manifest or tombstone, without foreign blobs.
  std::vector<oci::Digest> blobs;
  std::vector<oci::Digest> children;  // Some of them may be absent from the repository.
};

struct NamePage {
  std::vector<std::string> names;
  bool more = false;
};

// Maximum rows that one list_repositories() call scans: enough for one page, plus one row to detect a next page.
inline constexpr std::size_t max_repositories_scanned = 1024;
struct RepositoryPage {
  std::vector<std::string> names;
  bool more = false;  // True if another matching repository follows.
  // If not empty, the scan limit was reached before `more` was known. Continue after this name in a new snapshot.
  std::string resume_after;
};

struct ReferrerState {
  ManifestState manifest;
  std::string artifact_type;
  oci::Annotations annotations;
  bool annotations_in_body = false;  // True if the annotations must be read from the manifest body.
};
struct ReferrerPage {
  std::vector<ReferrerState> referrers;  // In digest order.
  bool more = false;
};

struct Totals {
  std::uint64_t repositories = 0;  // Populated repositories only.
  std::uint64_t manifests = 0;
  std::uint64_t tags = 0;
  std::uint64_t links = 0;
};

// A record that appears to be garbage. plan_sweep() checks each candidate again.
enum class SweepKind : std::uint8_t { tag, link, manifest, tombstone, expired };
struct SweepItem {
  SweepKind kind = SweepKind::link;
  oci::Digest digest;  // Set for links, manifests and tombstones.
  oci::Tag tag;        // Set for tags and expired tags.
  bool operator==(const SweepItem&) const = default;
};
struct SweepCursor {  // Position of a scan. The default value is the start.
  SweepKind kind = SweepKind::tag;
  std::string after_tag;
  std::int64_t after_id = 0;
};
struct SweepPage {
  std::vector<SweepItem> items;
  std::optional<SweepCursor> next;  // nullopt when the repository has been scanned completely.
};
// The minimum age for garbage collection. Both limits must be reached, because ticks that passed under a shorter grace
// period add up to less time.
struct SweepAge {
  std::uint64_t ticks = 10;      // Ticks begun since the record changed (H6).
  std::int64_t measured_ms = 0;  // GC clock time; see measured_since().
};
// Selects which untagged referrers are collected when their subject is absent.
enum class SweepReferrers : std::uint8_t {
  none,
  not_alone,  // All except those with ManifestRecord::alone.
  all,
};
struct SweepRules {
  SweepAge age;
  SweepAge manifest_age;  // Minimum age of manifests that are not retained.
  bool manifests = true;  // If false, untagged manifests without a subject are kept, except for build caches.
  SweepReferrers referrers = SweepReferrers::not_alone;
  // Tombstones must outlast every other age limit, because the ages of their children and referrers are derived from
  // them.
  SweepAge tombstone_age() const {
    return {std::max(age.ticks, manifest_age.ticks), std::max(age.measured_ms, manifest_age.measured_ms)};
  }
  // An expired tag is kept until its manifest, and then that manifest's tombstone, can have been swept.
  SweepAge expired_age() const { return {2 * tombstone_age().ticks, 2 * tombstone_age().measured_ms}; }
};

struct TagDetail {
  oci::Tag tag;
  TagRecord record;
  Revision mod = 0;
};

struct Member {
  std::string id;
  NodeRecord record;
  Revision mod = 0;
};

struct PullBatch {  // The record at pulls/<node>/<batch>.
  std::string node;
  std::string batch;
  PullBatchRecord record;
  Revision mod = 0;
};

struct DigestPage {
  std::vector<oci::Digest> digests;
  std::optional<std::int64_t> next;  // Cursor for the next page; nullopt at the end.
};

// record_reads.h reads the records that have no method here.
class Snapshot final : public meta::Snapshot {
 public:
  // `decoded` must outlive the snapshot.
  Snapshot(std::unique_ptr<meta::sqlite::ReadTransaction> read, DecodeCaches& decoded)
      : read_(std::move(read)), decoded_(&decoded) {}

  Revision revision() const override { return read_->revision(); }
  Result<std::unique_ptr<meta::KeyValue>> get(std::string_view key) override {
    const auto found = pending_.records.find(key);
    if (found == pending_.records.end()) return read_->get(key);
    return std::make_unique<meta::KeyValue>(found->second);
  }
  Result<std::vector<meta::KeyValue>> range(std::string_view prefix, std::string_view after,
                                            std::size_t limit) override {
    return read_->range(prefix, after, limit);
  }
  Result<Revision> mod_of(std::string_view key);  // Returns 0 if the key is absent.
  PendingWrites& pending() { return pending_; }   // Empty except while a shared commit is planned.

  // Records.
  Result<std::optional<Stored<TickRecord>>> tick();
  Result<std::optional<Stored<ClusterLayout>>> layout();
  Result<std::optional<Stored<NodeRecord>>> node(std::string_view id);
  Result<std::optional<Stored<RepositoryRecord>>> repository(const oci::RepositoryName& name);
  Result<std::optional<Stored<ManifestRecord>>> manifest_record(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns true if the referrer's subject was deleted after the referrer was pushed, either by a client or by garbage
  // collection of a subject that the same user pushed. The answer depends on the tombstone, which is swept after the
  // grace period.
  Result<bool> subject_deleted_since(const oci::RepositoryName& name, const Stored<ManifestRecord>& referrer);
  Result<std::optional<Stored<ManifestTombstone>>> tombstone(const oci::RepositoryName& name, const oci::Digest& d);
  // Also returns `gone` links.
  Result<std::optional<Stored<LinkRecord>>> link(const oci::RepositoryName& name, const oci::Digest& d);
  Result<std::vector<Member>> nodes();  // Ordered by id, including nodes that are gone.
  Result<std::optional<Stored<ReplicationWatermark>>> watermark(std::string_view id);
  Result<std::optional<Stored<AliveRecord>>> alive(std::string_view id);
  // Pull statistics (catalog/plan/counter_plan.h).
  Result<std::vector<PullBatch>> pull_batches(std::size_t limit);  // In key order.
  Result<std::optional<Stored<FoldedRecord>>> folded(std::string_view id);
  Result<std::optional<Stored<StatsRecord>>> stats(const oci::RepositoryName& name);
  // Returns the number of ticks that began after revision `mod`. Fails with ErrorCode::unavailable before bootstrap.
  Result<std::uint64_t> age(Revision mod);
  // Return the age of `mod` and the current time on the GC clock, in milliseconds.
  Result<std::int64_t> measured_age(Revision mod);
  Result<std::int64_t> measured_now();
  Result<bool> is_aged(Revision mod, const SweepAge& wanted);

  // Repository contents.
  Result<std::optional<RepositoryState>> repository_state(const oci::RepositoryName& name);
  Result<std::optional<ManifestState>> manifest(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns only visible tags, which are those set since their manifest was last created (H13).
  Result<std::optional<TagState>> tag(const oci::RepositoryName& name, const oci::Tag& tag);
  // Returns only blobs that are present in the repository (H14).
  Result<std::optional<BlobState>> blob(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns true if a pushed manifest may reference the blob: the blob is present, or a recent tombstone references it
  // and the blob was not deleted after that (H14).
  Result<bool> satisfies_push(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns any manifest in the repository that references the blob, other than as a foreign blob.
  Result<std::optional<oci::Digest>> parent_of(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns false only if `d` is an unloaded manifest or tombstone (H15).
  Result<bool> is_loaded(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns the references of a manifest or tombstone, or nullopt if it is unloaded.
  Result<std::optional<References>> references(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns true if an index in the repository lists the manifest.
  Result<bool> is_child(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns true if the manifest was last retained by an index that has been deleted and still has a tombstone.
  Result<bool> was_child(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns true if a visible tag, an index or an existing subject protects the manifest from garbage collection.
  Result<bool> is_manifest_retained(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns the ticks since the manifest was last written or lost its last tag, parent or subject (H6).
  Result<std::uint64_t> manifest_age(const oci::RepositoryName& name, const oci::Digest& d);
  // Returns true if any record in any repository, including a tombstone, references the digest. The blob sweep keeps
  // such files (H1). `gone` links and foreign references do not count. Neither does an index that lists the digest: a
  // child that is present has its own record. Returns true for every digest while any parent is unloaded (H15).
  Result<bool> is_referenced(const oci::Digest& d);
  // Returns true if a client can pull the digest from some repository. Unlike is_referenced(), ignores tombstones.
  Result<bool> is_visible(const oci::Digest& d);
  // Returns the revision since which the digest has been referenced, or 0 if it is unreferenced. This is the lowest
  // create revision of the manifests, and mod revision of the tombstones and links, that reference it. The result is
  // valid only if no parent is unloaded. It becomes later when a covered link is removed (covered_links.h).
  Result<Revision> referenced_since(const oci::Digest& d);
  // Like referenced_since(), but takes bounded time and may return a later revision.
  Result<Revision> referenced_since_estimate(const oci::Digest& d);
  // Returns the blob's size in bytes according to any record that references it, or 0 if there is none.
  Result<std::uint64_t> size_of(const oci::Digest& d);
  // Lists referenced digests in the order in which the view first saw them. Scans at most `limit` rows.
  Result<DigestPage> referenced_digests(std::int64_t after, std::size_t limit);

  // Lists.
  Result<NamePage> list_tags(const oci::RepositoryName& name, std::string_view after, std::size_t limit);
  Result<std::vector<oci::Tag>> tags_of(const oci::RepositoryName& name, const oci::Digest& d, std::size_t limit);
  // Lists the populated repositories that `readable` accepts, or all of them if it is null.
  Result<RepositoryPage> list_repositories(std::string_view after, std::size_t limit,
                                           const std::function<bool(const oci::RepositoryName&)>& readable = nullptr);
  // Lists every repository that has a record, also an empty one, for sweeps.
  Result<NamePage> all_repositories(std::string_view after, std::size_t limit);
  // Lists referrers whose artifact type is in `types`, or all referrers if `types` is empty. The page ends after
  // `limit` referrers, or once their annotations have reached `max_bytes`.
  Result<ReferrerPage> list_referrers(const oci::RepositoryName& name, const oci::Digest& subject,
                                      const std::vector<std::string>& types, const std::optional<oci::Digest>& after,
                                      std::size_t limit, std::size_t max_bytes);
  // Returns repositories in which the blob is present. Used for mounts without a source repository.
  Result<std::vector<oci::RepositoryName>> repositories_with_blob(const oci::Digest& d, std::size_t limit);
  Result<Totals> totals();

  // Retention and restore (catalog/plan/plan_retention.h).
  Result<std::optional<Stored<TagRecord>>> tag_record(const oci::RepositoryName& name, const oci::Tag& tag);
  Result<std::optional<Stored<TagRecord>>> expired_tag(const oci::RepositoryName& name, const oci::Tag& tag);
  Result<std::vector<TagDetail>> tag_details(const oci::RepositoryName& name, std::string_view after,
                                             std::size_t limit);  // Visible tags only.
  Result<std::vector<TagDetail>> expired_tags(const oci::RepositoryName& name, std::string_view after,
                                              std::size_t limit);
  // Returns manifests that garbage collection removed and that still have tombstones, newest first.
  Result<std::vector<oci::Digest>> swept_manifests(const oci::RepositoryName& name, std::size_t limit);
  // Returns a blob of manifest or tombstone `parent` that would make a push of it fail, if there is one.
  Result<std::optional<oci::Digest>> first_missing_reference(const oci::RepositoryName& name,
                                                             const oci::Digest& parent);

  // Scans at most `scan` rows from the cursor for garbage. Items are ordered by kind.
  Result<SweepPage> sweep_candidates(const oci::RepositoryName& name, const SweepRules& rules, SweepCursor from,
                                     std::size_t scan);
  // Returns true if `item` is unreferenced and old enough and the repository has no unloaded parents. A tombstone only
  // needs to be old enough. One that the history keeps is sweepable until the sweep has marked it as such.
  Result<bool> sweepable(const oci::RepositoryName& name, const SweepItem& item, const SweepRules& rules);
  struct Unloaded {
    oci::RepositoryName repository;
    oci::Digest digest;
    std::string media_type;
  };
  // Lists the unloaded parents in repository `of`, or in all repositories.
  Result<std::vector<Unloaded>> unloaded(std::size_t limit,
                                         const std::optional<oci::RepositoryName>& of = std::nullopt);
  // Returns an unloaded manifest in the repository, which might therefore reference `d`. If `as_child` is true, only
  // indexes are considered.
  Result<std::optional<oci::Digest>> unloaded_parent(const oci::RepositoryName& name, const oci::Digest& d,
                                                     bool as_child);

 private:
  // These have more queries on the same transaction.
  friend class CoveredLinks;
  friend class History;
  friend class MirroredLinks;
  friend class Holds;
  friend class Reachability;
  friend class Usage;

  using Id = std::int64_t;  // Id of an interned name; 0 if the view does not contain the name.
  Result<Id> repo_id(const oci::RepositoryName& name);
  Result<Id> digest_id(const oci::Digest& d);
  Result<oci::Digest> digest_name(Id digest);
  // Runs a query with up to two parameters and returns the first column of the first row, or 0 if there is none.
  Result<Id> lookup(std::string_view sql, Id a, Id b = 0);
  Result<const Stored<TickRecord>*> gc_clock();  // Fails with ErrorCode::unavailable before bootstrap.
  // The revisions at which a manifest was last written or untagged, lost its newest parent, and lost its subject.
  struct RetentionLoss {
    Revision own = 0;
    Revision parent = 0;
    Revision subject = 0;
    Revision since() const { return std::max({own, parent, subject}); }
  };
  Result<RetentionLoss> retention_loss(Id repo, Id digest);
  Result<bool> is_retained_by_id(Id repo, Id digest);
  Result<bool> sweepable_by_id(Id repo, SweepKind kind, Id digest, const SweepRules& rules);
  Result<bool> is_standalone_referrer(Id repo, Id digest);  // REQUIRES: the referrer's subject is absent.
  struct SweepRow {
    Id cursor = 0;
    Id digest = 0;
  };
  Result<std::vector<SweepRow>> sweep_rows(Id repo, const SweepCursor& from, std::size_t limit);
  Result<std::size_t> scan_expired(const oci::RepositoryName& name, SweepCursor& from, std::size_t limit,
                                   const SweepRules& rules, SweepPage& page);
  Result<std::size_t> scan_tags(Id repo, SweepCursor& from, std::size_t limit, SweepPage& page);
  Result<std::size_t> scan_rows(Id repo, SweepCursor& from, std::size_t limit, const SweepRules& rules,
                                SweepPage& page);

  std::unique_ptr<meta::sqlite::ReadTransaction> read_;
  DecodeCaches* decoded_;
  PendingWrites pending_;
  std::optional<Stored<TickRecord>> tick_;  // Cached on first use.
};

// The limit on node records. Snapshot::nodes() reads no more, so a registration beyond it must be refused.

// Includes the records of members with disks that have left, which are never removed.
inline constexpr std::size_t max_node_records = 10'000;

// Fails with ErrorCode::denied if a cluster with this many node records cannot take a new node.
inline Result<void> check_node_limit(std::size_t records) {
  if (records < max_node_records) return {};
  return make_error(ErrorCode::denied, "the cluster has " + std::to_string(records) +
                                           " present and former members, which is the limit; start this node with the "
                                           "data directory of a former member, or restore a backup into a new cluster");
}

}  // namespace hansa::catalog
