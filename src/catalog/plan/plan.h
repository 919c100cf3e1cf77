// Planners, one for each row of the commit table (docs/design/commit-table.md). A planner reads one snapshot and
// returns either the compares, puts and deletes of one operation or the error for the client. Planners are pure
// functions and write nothing. Catalog::submit() commits the plan and may call the planner several times, so a planner
// must not keep state between calls.
//
// All planners follow these rules:
// - Every written key except the push guard is compared with its mod revision (0 if it is absent).
// - Manifest pushes compare the delete guard and write the push guard. Manifest and blob deletes and sweeps compare
//   both guards and write the delete guard (H5).
// - Every value contains the operation id (H8).
//
// Planners pass on store errors, and fail with ErrorCode::unavailable if they need the catalog to be bootstrapped and
// it is not.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/oci/push_time.h"
#include "catalog/query/snapshot.h"
#include "catalog/records/activity_records.h"
#include "catalog/records/kind_record.h"
#include "catalog/records/object_records.h"
#include "catalog/records/records.h"
#include "store/meta/store.h"

namespace hansa::catalog {

inline constexpr std::size_t max_tags_per_commit = 100;
// One commit marks at most this many attestations, of about these bytes, as listed. More take further commits.
inline constexpr std::size_t max_marked_attestations = 32;
inline constexpr std::size_t max_marking_bytes = 96 * 1024;
inline constexpr std::size_t max_sweep_records = 50;
inline constexpr std::uint64_t renew_age = 2;   // Age in ticks at which HEAD and mount renew an unreferenced record.
inline constexpr std::uint64_t sweep_age = 10;  // Age in ticks at which a sweep removes an unreferenced record.
inline constexpr std::size_t ticks_per_grace = 8;
inline constexpr std::size_t recent_ticks = 16;  // Number of recent ticks whose history is never thinned out.

// The bytes of a push to a bucket, which take the place of receipts. The layout and the write quorum play no part.
//
// The commit names `uploaded` unless the store has a sound object of a digest that is already referenced. A key that it
// replaces goes to the trash. Call object_use() (catalog/object_use.h) before discarding `uploaded`. The planner fails
// with ErrorCode::conflict if it has no object to name, and the content must then be uploaded again: `uploaded` is
// older than the horizon (see HorizonRecord) or in the trash, or it is absent and the store's record is absent or
// damaged.
struct ObjectSource {
  std::string store;
  // A complete object whose content matched the digest. nullopt selects the object that the store already has.
  std::optional<BucketObject> uploaded;
};

// The proof that new content is stored durably: the receipts of disks, or an object in a bucket.
struct Durability {
  // The version of the content's record eviction/file/ from before the receipts were issued. `mod` is 0 if it was
  // absent.
  struct Eviction {
    oci::Digest digest;
    Revision mod = 0;
  };
  std::vector<ReplicaReceipt> receipts = {};
  std::optional<Eviction> eviction = std::nullopt;
  std::optional<ObjectSource> object = std::nullopt;
};

// The input of a planner.
struct Planning {
  Snapshot& view;
  std::string operation;       // Id of this attempt's commit.
  io::WallTime wall = {};      // Informational only.
  Durability durability = {};  // Empty unless the operation refers to new content.

  // Returns a LinkUpload or a ManifestPut with the receipts or the object of this attempt.
  template <class Push>
  Push with_durability(Push push) const {
    push.receipts = durability.receipts;
    push.object = durability.object;
    return push;
  }
};

struct Plan {
  std::optional<meta::Commit> commit;  // nullopt if there is nothing to do.
  // A manifest whose references are too large for its record. The catalog passes it to the view with the commit.
  struct Supply {
    oci::RepositoryName repository;
    oci::Digest digest;
    std::shared_ptr<const oci::Manifest> manifest;
  };
  std::optional<Supply> supply;
  // True if the plan creates nothing, so that it can safely be planned again after an unknown outcome.
  bool repeatable = false;
  // For the history (plan_history.h). Every planner that changes a visible tag or deletes a manifest for a client sets
  // the cause, which is one of the constants in activity_records.h.
  std::string_view cause = {};
  Author author = {};
  // True if the operation waits behind others that write the same record, and may share their commit (shared_commit.h).
  // Its planner and all amendments may then run on any thread, and must be right for a view with pending writes.
  bool queues = false;
  std::uint64_t growth = 0;  // The most bytes that it adds to what any of its quotas counts.
  // For Catalog::set_site_guard(), through which paired sites see every plan.
  bool skips_site_guard = false;  // It is a standby's copy or a part of a restore, which no mode refuses.
  std::string purges = {};        // The repository whose history it purges, or empty.
  // Writes that must precede `commit` and do not fit in it. Catalog::submit() commits them and then plans again, so
  // they must be harmless without `commit`.
  std::optional<meta::Commit> preparation = std::nullopt;
  // True if every repository that the commit changes is a cache, before and afterwards. plan_change() sets it.
  bool only_caches = false;
};

// ---- pushes -----------------------------------------------------------------------------------------------------

// Links an uploaded blob into a repository. A receipt counts if it is at most one tick old and its node is active with
// the same disk. Fails with ErrorCode::conflict if fewer than the write quorum count; the caller should then renew the
// receipts (H1).
struct LinkUpload {
  oci::RepositoryName repository;
  oci::Digest digest;
  std::uint64_t size = 0;
  std::vector<ReplicaReceipt> receipts;
  std::optional<ObjectSource> object = std::nullopt;  // If it is set, `receipts` is ignored.
  std::string upstream = {};  // LinkRecord::upstream. It does not replace the value of an existing link.
};
Result<Plan> plan_link(const Planning& planning, const LinkUpload& upload);

// Links a blob from another repository. Fails with ErrorCode::not_found if the source does not contain it; the caller
// should then start an upload session.
struct Mount {
  oci::RepositoryName repository;
  oci::RepositoryName from;
  oci::Digest digest;
  std::string upstream = {};  // As in LinkUpload.
};
Result<Plan> plan_mount(const Planning& planning, const Mount& mount);

// Called for a HEAD request by a client that may push. Rewrites the record to reset its age if it is unreferenced and
// at least renew_age ticks old (H6), so the plan is almost always empty. Fails with ErrorCode::not_found if the blob or
// manifest is absent.
Result<Plan> plan_renew_blob(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest);
Result<Plan> plan_renew_manifest(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest);
// Like plan_renew_manifest(), but also sets ManifestRecord::confirmed if a coming index may list the manifest. While a
// tag keeps the manifest, that takes one commit per grace period.
Result<Plan> plan_confirm_manifest(const Planning& planning, const oci::RepositoryName& name,
                                   const oci::Digest& digest);
// Returns false if plan_renew_blob() has nothing to do for `blob`, even if `view` lacks up to `missed_ticks` ticks and
// the changes between them. A tag that the view shows may have gone meanwhile, but then the blob is at most that old.
Result<bool> may_need_renewal(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                              const BlobState& blob, std::uint64_t missed_ticks);

// Says into which kind of repository a manifest or a tag may go (plan_kind.h). The default is that of a client's push.
struct KindClaim {
  RepositoryKind kind = RepositoryKind::hosted;
  std::string upstream = {};  // The upstream::Client::name() of the rule that delivers the content.
  bool by_wildcard = false;   // That rule does not name the repository, and so must stay out of a namespace.
  std::vector<std::string> addresses = {};  // Further names under which records may know the same upstream.

  bool has_address(const std::string& name) const {
    return name == upstream || std::ranges::count(addresses, name) > 0;
  }
};

// Stores a manifest and its tags. Fails with
// - the errors of claim_kind(),
// - ErrorCode::missing_reference for the first config or layer that is absent (the children of an index may be),
// - ErrorCode::invalid if a descriptor of a new manifest has another size than the content in the repository,
// - ErrorCode::precondition if `if_match` or `if_none_match` is violated,
// - ErrorCode::conflict if there are too few receipts, as plan_link() does,
// - ErrorCode::too_many if there are more than max_tags_per_commit tags,
// - any error that a callback returns.
struct ManifestPut {
  oci::RepositoryName repository;
  oci::Digest digest;
  std::shared_ptr<const oci::Manifest> manifest;
  std::vector<oci::Tag> tags;
  std::vector<ReplicaReceipt> receipts;  // For the manifest body.
  std::string user;
  std::optional<oci::Digest> if_match;  // Every tag in `tags` must currently point to this digest.
  bool if_none_match = false;  // No tag in `tags` may exist. If there are no tags, the manifest must not exist.
  // Checks for permissions and immutability. They see the snapshot, and the commit's compares keep their decision
  // valid. `current` is the tag's current digest, or null. An empty callback allows everything.
  std::function<Result<void>(const oci::Tag&, const oci::Digest* current)> may_put_tag;
  std::function<Result<void>(bool exists)> may_put_manifest;  // Called once, whether or not there are tags.
  bool check_sizes = true;  // False skips the check of the descriptors' sizes, as imports and restores do.
  std::optional<ObjectSource> object = std::nullopt;  // The manifest body in a bucket. `receipts` is then ignored.
  KindClaim source = {};                              // Only the planners in plan_mirror.h may get another value here.
  std::string credential = {};                        // See ManifestRecord::first_credential.
  // True for a restore from the history. If the manifest is absent, the history must keep its tombstone, or the push
  // fails with ErrorCode::not_found. Its blobs need not be present in the repository, because the tombstone has
  // protected them.
  bool from_history = false;
  std::optional<oci::PushTime> pushed = {};  // Set if it comes from another registry.
  bool is_standby_copy = false;    // The primary has accepted it, so this site's own tombstones do not refuse it.
  std::string imported_from = {};  // See TagRecord.
};
Result<Plan> plan_put_manifest(const Planning& planning, const ManifestPut& put);

// Rewrites a manifest or tombstone record to load its references into the view (see View). The plan is empty if they
// are already loaded.
Result<Plan> plan_load_references(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                  std::shared_ptr<const oci::Manifest> manifest);

// ---- removals ---------------------------------------------------------------------------------------------------

// Fails with ErrorCode::not_found, or with ErrorCode::precondition if the tag does not point to `if_match`.
Result<Plan> plan_delete_tag(const Planning& planning, const oci::RepositoryName& name, const oci::Tag& tag,
                             const std::optional<oci::Digest>& if_match = std::nullopt);
// Replaces the manifest with a tombstone and deletes its tags. Tags that do not fit in the commit become invisible
// immediately and are swept later (H13). Fails with ErrorCode::not_found, or with ErrorCode::referenced if an index in
// the repository lists the manifest.
Result<Plan> plan_delete_manifest(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest);
// Fails with ErrorCode::not_found, or with ErrorCode::referenced if the blob is a manifest in the repository or is
// referenced by one. An absent blob can be deleted while a tombstone lets pushes reference it.
Result<Plan> plan_delete_blob(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest);

// Identifies the leadership of a background task. Every commit of the task compares it, so a former leader cannot
// commit.
struct TaskLeadership {
  std::string key;
  Revision create = 0;
};
// Removes up to max_sweep_records of `items` that are still sweepable in this snapshot. The plan is empty if none is.
Result<Plan> plan_sweep(const Planning& planning, const oci::RepositoryName& name, const std::vector<SweepItem>& items,
                        const SweepRules& rules, const std::optional<TaskLeadership>& task = std::nullopt);

// ---- members and the GC clock -----------------------------------------------------------------------------------

// Creates tick 1, node/<id>, and layout 1 with this node as its only member and a write quorum of 1. Fails with
// ErrorCode::exists if the catalog is already bootstrapped, and as check_replicas() does.
Result<Plan> plan_bootstrap(const Planning& planning, std::string_view id, const NodeRecord& node,
                            io::Duration tick_length, std::uint64_t replicas = all_replicas);
// Registers a starting or joining node by writing node/<id> and liveness/<id>. Deletes the node's watermark if it has a
// new disk or was gone. A draining node keeps draining. Fails with ErrorCode::conflict while another process is alive
// as `id`, and with ErrorCode::denied if this disk was drained.
Result<Plan> plan_node_start(const Planning& planning, std::string_view id, const NodeRecord& node,
                             meta::LeaseId lease = 0, io::Duration added_ttl = {});
// Begins the tick after `current`. The plan is empty if another node already did. REQUIRES: `tick_length` has passed on
// the caller's monotonic clock.
Result<Plan> plan_tick(const Planning& planning, TickNumber current, io::Duration tick_length);

}  // namespace hansa::catalog
