// Replicator backfills the blobs that this node lacks and publishes its replication watermark (key watermark/<id>). The
// watermark states that every blob that the catalog references at the watermark's revision is durable on this disk,
// apart from a list of exceptions. This is the only repair loop, because a join, a corrupt file and a restored disk all
// appear as "referenced but not present". See docs/design/replication.md.
//
// Placement. If the layout has a number of replicas, all of this applies only to the blobs that it assigns to this
// node, and each new layout needs a new scan. The node also fetches a blob in place of a member whose disk is full if
// it is next in the blob's ranking. The watermark does not claim such a substitute replica (docs/design/placement.md).
//
// Backfill. The replicator scans the referenced blobs once and then follows the change feed. The watermark's revision
// is the highest one without pending blobs (missing_blobs.h). It also stays below a manifest whose references are
// stored only in its body, until the local view has loaded them.
//
// Publishing. The watermark is published at most once per publish_interval, and only if the exceptions, the layout or
// the registry's content have changed. Tag changes count too, because an old copy of this disk is recognized by its
// outdated watermark number. The only member of a layout publishes only when the exceptions or the layout change.
//
// Lost blobs. A blob that the watermark claims but that is corrupt or missing is first published as an exception, and
// then fetched. A corrupt file is moved away before that commit, so that it yields no more receipts and the next scan
// notices it if the process dies in between (ADR 0005). Losses are handled even during a scan. Until the scan ends, the
// previous watermark applies, reduced by the blobs known to be missing.
//
// Restored disks. A disk that the catalog does not recognize, such as a restored or copied one, claims nothing until
// its files are verified (H4). Its missing blobs are fetched in the meantime. While the watermark number cannot be
// written to the disk, the watermark can only shrink.
//
// Thread safety: call run() on the scope's executor. The other methods are thread-safe. The ports must outlive this
// object, and the scope must be closed before it is destroyed.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/rate_limiter.h"
#include "base/io/scope.h"
#include "base/log.h"
#include "base/mutex.h"
#include "catalog/catalog.h"
#include "catalog/placement/placement.h"
#include "catalog/plan/member_plan.h"
#include "cluster/replication/missing_blobs.h"
#include "store/blob/store.h"
#include "store/meta/store.h"

namespace hansa::cluster {

inline constexpr io::Duration publish_interval = std::chrono::seconds(2);
inline constexpr std::size_t default_backfill_concurrency = 4;
// So many small blobs count as one transfer of Ports::backfill_concurrency, because they share requests.
inline constexpr std::size_t small_blobs_per_transfer = 16;
// A longer queue of unprocessed changes is dropped and replaced by a new scan.
inline constexpr std::size_t max_feed_queue = 100'000;
// The most manifests that may wait for their references to be loaded. More of them also cause a new scan.
inline constexpr std::size_t max_unread = 200;

struct ReplicationProgress {
  bool scanned = false;          // The scan has finished.
  std::uint64_t pending = 0;     // The number of missing blobs, not counting exceptions.
  std::uint64_t exceptions = 0;  // The number of exceptions of the watermark.
  std::uint64_t bytes = 0;       // The size of both groups, as far as the catalog knows it.
  // See Condition in cluster/status/condition.h. Both need Ports::live_peers.
  std::uint64_t share_layout = 0;
  std::uint64_t unobtainable = 0;
  // Totals since the process started.
  std::uint64_t backfilled_blobs = 0;
  std::uint64_t backfilled_bytes = 0;
  // The estimated time until nothing is missing. Empty if there is no estimate.
  std::optional<std::chrono::seconds> time_left;
  catalog::Revision published = 0;  // The revision of the last published watermark.
  // Replicas outside this node's placement: those that it still has, and those that it has dropped since it started.
  // Replicator leaves these at 0 (cluster/placement/surplus_dropper.h).
  std::uint64_t surplus = 0;
  std::uint64_t surplus_bytes = 0;
  std::uint64_t dropped_blobs = 0;
  std::uint64_t dropped_bytes = 0;
  bool full = false;  // See catalog::AliveRecord::full.
};

class Replicator {
 public:
  struct Ports {
    meta::MetadataStore& store;
    catalog::Catalog& catalog;
    blob::BlobStore& blobs;
    io::Clock& clock;
    Logger& log;
    std::string node;
    std::string disk;
    std::string boot;
    // Fetches a blob from a peer and stores it durably. If this is null, nothing is fetched.
    std::function<io::Task<Result<void>>(oci::Digest)> fetch;
    // Returns the sequence number for the next watermark, after storing it durably on this disk. If this is null,
    // watermarks are not numbered.
    std::function<io::Task<Result<std::uint64_t>>()> next_watermark_number = nullptr;
    std::size_t backfill_concurrency = default_backfill_concurrency;
    // Returns true once the files that existed at startup are known to match their digests. Null means that they do.
    std::function<bool()> files_verified = nullptr;
    // The next three ports are used only under a layout with a number of replicas. Set all of them or none.
    std::function<bool()> is_full = nullptr;                        // Returns true if this disk takes no new replicas.
    std::function<std::set<std::string>()> full_members = nullptr;  // Returns the members that report the same.
    // Returns true if the member confirms that it has the blob.
    std::function<io::Task<bool>(std::string member, oci::Digest)> member_has = nullptr;
    // These two are optional. They return the other members that are alive, and whether one denies having a blob.
    std::function<std::set<std::string>()> live_peers = nullptr;
    std::function<io::Task<bool>(std::string member, oci::Digest)> member_lacks = nullptr;
    std::size_t max_pending = max_pending_blobs;  // See MissingBlobs.
  };
  explicit Replicator(Ports ports) : ports_(std::move(ports)) {}

  void run(io::TaskScope& scope);
  // Reports that a blob was found corrupt or missing. It becomes an exception of the watermark and is fetched again.
  void note_lost(const oci::Digest& digest);
  // Reports that a referenced blob has no file here. It is checked in the same way as during a scan.
  void note_absent(const oci::Digest& digest);
  ReplicationProgress progress() const;

 private:
  struct RecordChange {  // A write to a record that references blobs, as reported by the change feed.
    catalog::Revision revision = 0;
    std::string key;
    std::string value;
  };
  io::Task<Result<void>> round();
  Result<void> follow();
  bool must_reload() const;
  Result<void> reload(catalog::Snapshot& view);
  io::Task<Result<void>> scan();
  io::Task<Result<void>> find_omitted();
  io::Task<Result<void>> process_feed();
  io::Task<Result<void>> process_change(RecordChange change);
  io::Task<Result<void>> process_unread();
  catalog::Revision covered(catalog::Revision limit) const;
  io::Task<Result<void>> check_blob(oci::Digest digest, catalog::Revision revision, bool by_scan = false);
  void process_lost();
  io::Task<Result<void>> process_absent();
  void request_rescan();
  io::Task<Result<void>> do_mid_scan_work();
  void start_backfills();
  io::Task<void> run_backfill(oci::Digest digest, std::size_t weight);
  io::Task<Result<void>> backfill(oci::Digest digest);
  void update_progress();
  io::Task<Result<void>> publish(bool verified);
  io::Task<Result<void>> publish_losses_only(Error error);
  io::Task<Result<void>> commit(catalog::ReplicationWatermark watermark);
  Result<void> follow_placement();
  Result<void> adopt_placement(catalog::Snapshot& view);
  bool wants(const oci::Digest& digest) const;
  io::Task<bool> is_needed_here(oci::Digest digest);

  Ports ports_;

  // Shared with the feed's listener and with other threads.
  mutable Mutex mutex_;
  std::vector<RecordChange> feed_ HANSA_GUARDED_BY(mutex_);
  // The newest revision that the feed has delivered, and the newest one that changed the registry's content.
  catalog::Revision feed_revision_ HANSA_GUARDED_BY(mutex_) = 0;
  catalog::Revision feed_content_revision_ HANSA_GUARDED_BY(mutex_) = 0;
  bool overflow_ HANSA_GUARDED_BY(mutex_) = false;    // Changes were dropped from feed_.
  bool must_reload_ HANSA_GUARDED_BY(mutex_) = true;  // The stored watermark is unknown.
  bool layout_changed_ HANSA_GUARDED_BY(mutex_) = false;
  std::vector<oci::Digest> lost_ HANSA_GUARDED_BY(mutex_);
  std::vector<oci::Digest> absent_ HANSA_GUARDED_BY(mutex_);
  ReplicationProgress progress_ HANSA_GUARDED_BY(mutex_);

  // The state of the scan and of the feed. This and all following fields are used only on the executor.
  bool scanned_ = false;
  catalog::Revision scanned_at_ = 0;  // The revision at which the last finished scan began.
  // The value of assignments_ at that scan, if it had to omit manifests that could not be loaded.
  std::optional<std::uint64_t> scanned_with_gaps_;
  bool scan_again_ = false;                 // Another scan must follow the one that is running.
  catalog::Revision checked_revision_ = 0;  // The blobs of all changes up to this revision have been checked.
  catalog::Revision content_revision_ = 0;  // The newest checked revision that changed the registry's content.
  std::vector<RecordChange> unread_;        // Manifests whose references are in a body that is not loaded yet.
  io::MonotonicTime next_mid_scan_work_;
  // Since when the scan has been waiting for manifest bodies. Reset whenever a scan runs despite them.
  std::optional<io::MonotonicTime> unloaded_since_;

  // What decides which blobs this node wants. `assignments_` increases whenever that changes.
  catalog::PlacementCache placements_;
  std::shared_ptr<const catalog::Placement> placement_;  // Null until the first round.
  std::set<std::string> full_members_;
  std::uint64_t assignments_ = 0;

  // The state of the backfill.
  MissingBlobs missing_{ports_.max_pending};
  std::int64_t pass_after_ = 0;  // The position of find_omitted() among the referenced digests.
  std::set<std::string> live_peers_;
  ThroughputEstimator throughput_;
  std::uint64_t backfilled_blobs_ = 0;
  std::uint64_t backfilled_bytes_ = 0;
  std::size_t backfill_weight_ = 0;          // Of the running backfills, in small blobs.
  std::size_t consecutive_failures_ = 0;     // Pending blobs in a row that no peer could supply.
  std::optional<oci::Digest> too_large_;     // The last blob that did not fit on a disk that was not full otherwise.
  io::MonotonicTime backfill_paused_until_;  // Set when the disk is full or no peer supplies anything.
  io::TaskScope* scope_ = nullptr;

  // The last watermark that this run or the previous one published, and the state at that time.
  catalog::ReplicationWatermark published_;
  catalog::Revision published_content_revision_ = 0;
  std::uint64_t published_layout_ = 0;
  std::uint64_t published_exception_changes_ = 0;
  io::MonotonicTime published_at_;
  bool published_behind_ = false;  // A running scan or a pending blob held it back.
  bool urgent_ = false;            // It claims too much and must be replaced at once.
  io::LogRateLimiter unnumbered_log_limiter_;

  // Declared last, so that it is destroyed before the fields that its listener uses.
  std::unique_ptr<meta::Subscription> subscription_;
};

}  // namespace hansa::cluster
