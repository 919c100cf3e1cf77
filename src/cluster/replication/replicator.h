// Holder: keeps this node's mark holds/<id> true (DESIGN 6.4; design review, section 3): everything that the catalog
// names at the mark's revision lies fsynced on this disk, except `but`. For layouts with replicas: all. It is the one
// loop of repair: joins, losses, rot, returning and restored disks all come down to "named and not here".
//
// First a scan of what the view names, then the feed: whatever is missing is fetched, so many at a time; the mark's
// revision is the last with nothing owed; what cannot be had for give_up_after goes into `but`, and is tried again. A
// mark is put every publish_interval at most, and only if `but`, the layout or what the registry keeps changed since
// (tags too: an old copy of this disk is known by its marks); one member alone puts it at changes of `but` and of the
// layout only. It stays before a manifest whose references stand in the body alone until this node's view has them.
//
// What the mark said to be here and is not (a damaged file, one that a scan finds missing although the mark of the run
// before covers it) goes into `but` first, and is then fetched. A damaged file leaves its place before that commit:
// it must give no receipt any more, and should the process end in between, the next scan finds it (ADR 0005). Neither
// waits for the end of a scan: until then the mark of before stands, less what is known to be missing.
//
// A disk that the catalog did not know (restored, copied) claims nothing before its files were hashed (H4); what it
// lacks is fetched meanwhile. An old copy is known by the number of its last mark: while no number can be written,
// marks only take back.
//
// Thread rule: run() on the executor; note_lost() and progress() from any thread. What is given outlives it; close the
// scope first.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "blob/store.h"
#include "catalog/catalog.h"
#include "catalog/plan/member_plan.h"
#include "cluster/replication/missing_blobs.h"
#include "io/clock.h"
#include "io/log_rate_limiter.h"
#include "io/scope.h"
#include "meta/store.h"
#include "base/mutex.h"

namespace hansa::cluster {

inline constexpr io::Duration publish_interval = std::chrono::seconds(2);
inline constexpr std::size_t default_fills = 4;         // blobs that are fetched at once
inline constexpr std::size_t max_feed_queue = 100'000;  // changes; more make a new scan
inline constexpr std::size_t max_unread = 200;          // manifests whose references are not known yet; likewise

struct ReplicationProgress {
  bool scanned = false;      // the first scan is done
  std::uint64_t owed = 0;    // blobs that are known to be missing, without `but`
  std::uint64_t but = 0;     // blobs
  std::uint64_t bytes = 0;   // of both, as far as the catalog knows
  std::uint64_t filled = 0;  // blobs that were fetched since the start
  std::uint64_t filled_bytes = 0;
  std::optional<std::chrono::seconds> left;  // until nothing is missing, at the pace of late; empty: nobody can say
  catalog::Revision marked = 0;              // of the mark last put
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
    // Gets the blob durably onto this disk from another member. Null: nothing
    // can be fetched.
    std::function<io::Task<Result<void>>(oci::Digest)> fetch;
    // The number of the mark that is put next, durable on this disk on return. Null: marks have none.
    std::function<io::Task<Result<std::uint64_t>>()> number_mark = nullptr;
    std::size_t fills = default_fills;
    // Whether the files that lay here at the start are known to be what their names say. Null: they are.
    std::function<bool()> believed = nullptr;
  };
  explicit Replicator(Ports ports) : ports_(std::move(ports)) {}

  void run(io::TaskScope& scope);
  // The bytes of a blob were found damaged or missing: it goes into `but`, and is fetched from another member.
  void note_lost(const oci::Digest& digest);
  // An image needs it and it has no file here: it is looked at as by a scan.
  void note_absent(const oci::Digest& digest);
  ReplicationProgress progress() const;

 private:
  struct Named {  // by the feed
    catalog::Revision revision = 0;
    std::string key;
    std::string value;
  };
  io::Task<void> loop();
  io::Task<Result<void>> round();
  Result<void> follow();
  bool must_recall() const;
  Result<void> recall(catalog::Snapshot& view);
  io::Task<Result<void>> scan();
  io::Task<Result<void>> take_feed();
  io::Task<Result<void>> take_change(Named change);
  io::Task<Result<void>> take_unread();
  catalog::Revision covered(catalog::Revision taken) const;
  io::Task<Result<void>> want(oci::Digest digest, catalog::Revision named);
  void take_lost();
  io::Task<Result<void>> take_absent();
  void look_anew();
  io::Task<Result<void>> keep_up();
  void start_fills();
  io::Task<void> fill_loop();
  io::Task<Result<void>> fill(oci::Digest digest);
  void show_progress();
  io::Task<Result<void>> publish(bool believed);
  io::Task<Result<void>> take_back_only(Error no_number);
  io::Task<Result<void>> put(catalog::ReplicationWatermark mark);

  Ports ports_;
  mutable Mutex mutex_;  // guards what the feed and note_lost() fill, and progress_
  std::vector<Named> feed_;
  catalog::Revision fed_ = 0;       // revision of the newest change set seen
  catalog::Revision fed_news_ = 0;  // of the newest one that changed what the registry keeps
  bool overflow_ = false;
  bool must_recall_ = true;  // what the store has of this disk's mark is not known
  std::vector<oci::Digest> lost_;
  std::vector<oci::Digest> absent_;
  ReplicationProgress progress_;

  bool scanned_ = false;
  bool scan_again_ = false;         // whatever a scan under way finds
  catalog::Revision taken_ = 0;     // everything up to it was looked at
  catalog::Revision relevant_ = 0;  // newest change of what the registry keeps
  std::vector<Named> unread_;       // records whose references stand in bodies that this node has not read yet
  Missing missing_;
  Pace pace_;
  std::uint64_t filled_ = 0;
  std::uint64_t filled_bytes_ = 0;
  std::size_t filling_ = 0;       // fill_loops that run
  std::size_t fills_failed_ = 0;  // in a row, of what is owed: nobody could give it
  io::MonotonicTime fills_from_;  // not before: the disk was full, or nobody gave anything
  io::MonotonicTime keep_up_from_;
  std::optional<io::MonotonicTime> unloaded_since_;  // or since the last scan despite it
  io::TaskScope* scope_ = nullptr;
  bool urgent_ = false;                 // the mark says more than is true
  catalog::ReplicationWatermark put_;            // as last put, by this run or the one before
  catalog::Revision put_relevant_ = 0;  // relevant_ at that time
  bool put_behind_ = false;             // whether a scan ran or something was owed, so that it stayed behind
  std::uint64_t put_layout_ = 0;
  std::uint64_t put_left_out_ = 0;  // left_out_changes() at that time
  io::MonotonicTime put_when_;
  io::LogRateLimiter unnumbered_pace_;
  std::unique_ptr<meta::Subscription> subscription_;  // last: ends before what its listener uses
};

}  // namespace hansa::cluster
