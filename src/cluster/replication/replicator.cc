#include "cluster/replication/replicator.h"

#include <algorithm>

#include "base/mutant.h"
#include "catalog/jobs/runner.h"
#include "catalog/query/covered_links.h"

namespace hansa::cluster {

namespace {

constexpr io::Duration round_interval = std::chrono::milliseconds(200);
constexpr io::Duration unloaded_timeout = std::chrono::minutes(1);
constexpr std::size_t scan_page = 200;  // The rows per read transaction. Transactions must stay short (T7).

bool changes_content(catalog::KeyKind kind) {
  using enum catalog::KeyKind;
  return kind == delete_guard || kind == manifest || kind == tag || kind == link || kind == tombstone;
}

bool references_blobs(catalog::KeyKind kind) {
  return kind == catalog::KeyKind::manifest || kind == catalog::KeyKind::link || kind == catalog::KeyKind::tombstone;
}

Error not_yet(std::string message) {
  return make_error(ErrorCode::unavailable, std::move(message));
}

MissingBlobs::Blob blob_of(catalog::Snapshot& view, const oci::Digest& digest) {
  const bool may_be_older = catalog::CoveredLinks(view).has_unlinked_reference(digest).value_or(true);
  const catalog::Revision since = may_be_older ? 0 : view.referenced_since(digest).value_or(0);
  return {.digest = digest, .since = since, .size = view.size_of(digest).value_or(0)};
}

// The digests that a record references. The children of an index are replicated through their own records.
struct RecordReferences {
  std::vector<oci::Digest> digests;
  bool more_in_body = false;  // The record was too small for the references, so they are only in the manifest body.
};

Result<RecordReferences> references_of(std::string_view key, std::string_view value) {
  const catalog::KeyParts parts = catalog::split_key(key);
  HANSA_TRY(oci::Digest own, oci::Digest::parse(parts.rest));
  RecordReferences references;
  if (parts.kind == catalog::KeyKind::link) {
    HANSA_TRY(const auto link, catalog::decode<catalog::LinkRecord>(value));
    if (!link.gone) references.digests.push_back(std::move(own));
    return references;
  }
  references.digests.push_back(std::move(own));
  catalog::ManifestRecord record;
  if (parts.kind == catalog::KeyKind::manifest) {
    HANSA_TRY(record, catalog::decode<catalog::ManifestRecord>(value));
  } else {
    HANSA_TRY(auto tombstone, catalog::decode<catalog::ManifestTombstone>(value));
    record = std::move(tombstone.manifest);
  }
  references.more_in_body = record.details_in_body;
  for (const catalog::ReferenceItem& item : record.references) {
    if (catalog::is_required(item.kind)) references.digests.push_back(item.descriptor.digest);
  }
  return references;
}

}  // namespace

void Replicator::note_lost(const oci::Digest& digest) {
  if (mutant(Mutant::corruption_keeps_watermark)) return;
  const MutexLock lock(mutex_);
  lost_.push_back(digest);
}

void Replicator::note_absent(const oci::Digest& digest) {
  const MutexLock lock(mutex_);
  // A node that is still scanning or backfilling finds its missing blobs by itself.
  if (progress_.scanned && progress_.pending == 0) absent_.push_back(digest);
}

ReplicationProgress Replicator::progress() const {
  const MutexLock lock(mutex_);
  return progress_;
}

void Replicator::update_progress() {
  throughput_.note(ports_.clock.monotonic(), backfilled_bytes_);
  if (ports_.live_peers) {
    const auto before = std::exchange(live_peers_, ports_.live_peers());
    if (!std::ranges::includes(before, live_peers_)) missing_.forget_unobtainable();
  }
  // One lost manifest must not keep every new member unready.
  const bool has_share = (scanned_ || scanned_with_gaps_ == assignments_) && !missing_.lacks_obtainable(scanned_at_);
  const MutexLock lock(mutex_);
  progress_.share_layout = has_share ? placement_->layout().number : 0;
  progress_.unobtainable = missing_.unobtainable_count();
  progress_.scanned = scanned_;
  progress_.pending = missing_.pending_count();
  progress_.exceptions = missing_.exception_count();
  progress_.bytes = missing_.bytes();
  progress_.full = too_large_ && missing_.contains(*too_large_);
  progress_.backfilled_blobs = backfilled_blobs_;
  progress_.backfilled_bytes = backfilled_bytes_;
  progress_.time_left = scanned_ && !progress_.full ? throughput_.time_for(missing_.bytes()) : std::nullopt;
}

void Replicator::run(io::TaskScope& scope) {
  scope_ = &scope;
  const auto step = [this](jobs::Round&) -> io::Task<Result<void>> {
    auto done = co_await round();
    if (!done && done.error().code == ErrorCode::cancelled) co_return done;
    start_backfills();
    update_progress();
    co_return done;
  };
  const jobs::Schedule schedule{.job = jobs::named("replicate"),
                                .period = round_interval,
                                .first = jobs::at_once,
                                .after_failure = publish_interval,
                                .failure = "failed to advance the replication watermark; retrying"};
  scope.spawn("replicator", jobs::run(ports_.catalog, ports_.log, schedule, step));
}

io::Task<Result<void>> Replicator::round() {
  if (!subscription_ || must_reload()) HANSA_CO_RETURN_IF_ERROR(follow());
  HANSA_CO_RETURN_IF_ERROR(follow_placement());
  // Read this before process_lost(), so that all losses that the verification found are processed below.
  const bool verified = !ports_.files_verified || ports_.files_verified();
  process_lost();
  if (urgent_) HANSA_CO_RETURN_IF_ERROR(co_await publish(verified));
  if (!scanned_) HANSA_CO_RETURN_IF_ERROR(co_await scan());
  HANSA_CO_RETURN_IF_ERROR(co_await process_feed());
  HANSA_CO_RETURN_IF_ERROR(co_await process_unread());
  HANSA_CO_RETURN_IF_ERROR(co_await process_absent());
  HANSA_CO_RETURN_IF_ERROR(co_await find_omitted());
  co_return co_await publish(verified);
}

io::Task<Result<void>> Replicator::process_absent() {
  std::vector<oci::Digest> absent;
  {
    const MutexLock lock(mutex_);
    absent.swap(absent_);
  }
  for (oci::Digest& digest : absent)
    HANSA_CO_RETURN_IF_ERROR(co_await check_blob(std::move(digest), checked_revision_));
  co_return {};
}

// The scan runs in the next round.
void Replicator::request_rescan() {
  scanned_ = false;
  scan_again_ = true;
}

void Replicator::process_lost() {
  std::vector<oci::Digest> lost;
  {
    const MutexLock lock(mutex_);
    lost.swap(lost_);
  }
  if (lost.empty()) return;
  auto view = ports_.catalog.snapshot();
  for (const oci::Digest& digest : lost) {
    if (!placement_->assigns(ports_.node, digest)) continue;
    // If the view cannot be read, the blob is treated as referenced since revision 0 and still becomes an exception.
    missing_.add_lost(view ? blob_of(*view, digest) : MissingBlobs::Blob{.digest = digest}, ports_.clock.monotonic());
    urgent_ = true;
  }
}

// A scan of many blobs takes minutes. Meanwhile, this does the work of a normal round: it publishes losses, processes
// the feed and starts backfills.
io::Task<Result<void>> Replicator::do_mid_scan_work() {
  if (ports_.clock.monotonic() < next_mid_scan_work_) co_return {};
  if (must_reload()) co_return not_yet("the metadata store was rolled back; rescanning all blobs");
  HANSA_CO_RETURN_IF_ERROR(follow_placement());
  process_lost();
  Result<void> result;
  if (urgent_) result = co_await publish(false);
  if (!result && result.error().code == ErrorCode::cancelled) co_return result;
  // The scan continues after a failure, because it needs only the local view.
  if (!result)
    ports_.log.warn("failed to report this node's lost blobs to the cluster; retrying",
                    {{"error", result.error().message}});
  HANSA_CO_RETURN_IF_ERROR(co_await process_feed());
  start_backfills();
  update_progress();
  next_mid_scan_work_ = ports_.clock.monotonic() + (result ? round_interval : publish_interval);
  co_return {};
}

// ---- Finding referenced blobs ---------------------------------------------------------------------------------

bool Replicator::must_reload() const {
  const MutexLock lock(mutex_);
  return must_reload_;
}

Result<void> Replicator::follow() {
  subscription_ = nullptr;
  catalog::Revision from = 0;
  {
    HANSA_TRY(auto view, ports_.catalog.snapshot());
    from = view.revision();
    if (must_reload() || from < checked_revision_) HANSA_RETURN_IF_ERROR(reload(view));
  }
  const auto listener = [this](const meta::ChangeSet& changes) {
    const MutexLock lock(mutex_);
    // The view was reloaded without a list of changes, as after a restore, or its revision decreased. In both cases the
    // store may have been rolled back (H2).
    must_reload_ = must_reload_ || changes.more || changes.revision < feed_revision_;
    if (changes.more) {
      overflow_ = layout_changed_ = true;
      feed_content_revision_ = std::max(feed_content_revision_, changes.revision);
    }
    for (const meta::Change& change : changes.changes) {
      const catalog::KeyKind kind = catalog::split_key(change.now.key).kind;
      if (changes_content(kind)) feed_content_revision_ = std::max(feed_content_revision_, changes.revision);
      layout_changed_ = layout_changed_ || kind == catalog::KeyKind::layout;
      if (change.deleted || !references_blobs(kind)) continue;
      overflow_ = overflow_ || feed_.size() >= max_feed_queue;
      if (!overflow_) feed_.push_back({changes.revision, change.now.key, change.now.value});
    }
    feed_revision_ = std::max(feed_revision_, changes.revision);
  };
  {
    const MutexLock lock(mutex_);
    feed_revision_ = from;
    layout_changed_ = true;
  }
  HANSA_TRY(subscription_, ports_.store.follow(from, listener));
  return {};
}

// Resets all state from the stored watermark. Runs at startup and after a rollback of the store, when the revisions
// seen earlier belong to another history (H2). The stored watermark applies until a new one replaces it, and its
// exceptions remain until their blobs are checked.
Result<void> Replicator::reload(catalog::Snapshot& view) {
  HANSA_TRY(auto stored, view.watermark(ports_.node));
  HANSA_RETURN_IF_ERROR(adopt_placement(view));
  const auto known = missing_.exceptions();  // These blobs are still missing.
  {
    const MutexLock lock(mutex_);
    must_reload_ = overflow_ = false;
    feed_.clear();
    feed_content_revision_ = 0;
    lost_.insert(lost_.end(), known.begin(), known.end());
  }
  missing_ = MissingBlobs(ports_.max_pending);
  unread_.clear();
  scanned_ = false;
  checked_revision_ = content_revision_ = published_content_revision_ = 0;
  published_ = {};
  published_layout_ = published_exception_changes_ = 0;
  if (!stored || stored->record.disk != ports_.disk) return {};
  published_ = std::move(stored->record);
  published_.extra.clear();  // The planner carries over the stored value.
  for (const oci::Digest& digest : published_.exceptions) {
    if (wants(digest)) missing_.add_lost(blob_of(view, digest), ports_.clock.monotonic());
  }
  published_exception_changes_ = missing_.exception_changes();
  return {};
}

io::Task<Result<void>> Replicator::scan() {
  catalog::Revision began = 0;
  std::string unloaded;
  {
    HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
    HANSA_CO_TRY(const auto some, view.unloaded(1));
    // The view lacks the references of an unloaded manifest, so a scan cannot be complete (H15). After unloaded_timeout
    // the scan runs anyway, so that one permanently lost manifest does not block the backfill of all other blobs.
    if (!some.empty()) unloaded = "the references of manifest " + some.front().digest.text() + " are not loaded yet";
    began = view.revision();
  }
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (unloaded.empty()) {
    unloaded_since_.reset();
  } else {
    if (!unloaded_since_) unloaded_since_ = now;
    if (now - *unloaded_since_ < unloaded_timeout) co_return not_yet(std::move(unloaded));
    unloaded_since_ = now;
  }
  scan_again_ = false;
  missing_.begin_pass();
  const std::uint64_t assignments = assignments_;
  std::optional<std::int64_t> after = 0;
  while (after && assignments == assignments_) {
    HANSA_CO_TRY(const auto page, ports_.catalog.read(&catalog::Snapshot::referenced_digests, *after, scan_page));
    after = page.next;
    for (const oci::Digest& digest : page.digests) {
      HANSA_CO_RETURN_IF_ERROR(co_await check_blob(digest, began, /*by_scan=*/true));
      HANSA_CO_RETURN_IF_ERROR(co_await do_mid_scan_work());
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration::zero()));
  }
  if (!after) missing_.end_pass();
  scanned_at_ = began;
  scanned_with_gaps_ = unloaded.empty() ? std::nullopt : std::optional(assignments);
  if (!unloaded.empty()) co_return not_yet(std::move(unloaded));
  if (assignments != assignments_) co_return {};  // The next round scans under the new placement.
  checked_revision_ = std::max(checked_revision_, began);
  scanned_ = !scan_again_;
  co_return {};
}

// Continues a pass for as long as missing_ has space. The scan itself does not wait for space, because it must find the
// losses that the watermark still claims, and the totals for the status.
io::Task<Result<void>> Replicator::find_omitted() {
  if (missing_.needs_pass()) {
    missing_.begin_pass();
    pass_after_ = 0;
  }
  const std::size_t rows = std::min(scan_page, ports_.max_pending / 2);
  while (scanned_ && missing_.awaits_pass_end() && missing_.has_space()) {
    HANSA_CO_TRY(const auto page, ports_.catalog.read(&catalog::Snapshot::referenced_digests, pass_after_, rows));
    HANSA_CO_TRY(const catalog::Revision newest, ports_.catalog.read(&catalog::Snapshot::mod_of, meta::head_key));
    for (const oci::Digest& digest : page.digests) {
      HANSA_CO_RETURN_IF_ERROR(co_await check_blob(digest, newest));
      HANSA_CO_RETURN_IF_ERROR(co_await do_mid_scan_work());
    }
    if (must_reload()) co_return {};  // A reloaded view has other positions.
    pass_after_ = page.next.value_or(0);
    if (!page.next) missing_.end_pass();
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration::zero()));
  }
  co_return {};
}

io::Task<Result<void>> Replicator::process_feed() {
  std::vector<RecordChange> changes;
  catalog::Revision end = 0;
  catalog::Revision content_revision = 0;
  bool overflow = false;
  {
    const MutexLock lock(mutex_);
    overflow = std::exchange(overflow_, false);
    if (overflow) feed_.clear();
    changes.swap(feed_);
    end = feed_revision_;
    content_revision = feed_content_revision_;
  }
  if (overflow) {
    request_rescan();
    subscription_ = nullptr;  // The next round subscribes again before it scans.
    co_return not_yet("too many changes to follow one by one; rescanning all blobs");
  }
  for (auto change = changes.begin(); change != changes.end(); ++change) {
    auto result = co_await process_change(*change);
    if (result) continue;
    // Leave the remaining changes for the next round. The watermark stays below them until then.
    const MutexLock lock(mutex_);
    feed_.insert(feed_.begin(), std::move_iterator(change), std::move_iterator(changes.end()));
    co_return result;
  }
  checked_revision_ = std::max(checked_revision_, end);
  content_revision_ = std::max(content_revision_, content_revision);
  co_return {};
}

io::Task<Result<void>> Replicator::process_change(RecordChange change) {
  const auto references = references_of(change.key, change.value);
  if (!references) {
    request_rescan();  // The view may know the references of this record.
    co_return {};
  }
  for (const oci::Digest& digest : references->digests) {
    // Each push names its base layers again, and the check of a missing one reads all manifests that have it.
    if (missing_.holds_back(digest, change.revision)) continue;
    HANSA_CO_RETURN_IF_ERROR(co_await check_blob(digest, change.revision));
  }
  if (!references->more_in_body) co_return {};
  const auto same = [&change](const RecordChange& other) { return other.key == change.key; };
  // The record was rewritten. Its first write already holds the watermark back.
  if (std::ranges::any_of(unread_, same)) co_return {};
  if (unread_.size() < max_unread) {
    unread_.push_back({.revision = change.revision, .key = std::move(change.key), .value = {}});
  } else {
    request_rescan();  // A scan finds the references of all these manifests once they are loaded.
    unread_.clear();
  }
  co_return {};
}

// Checks the references of the manifests in unread_. The view has them once maintenance has loaded the manifest bodies.
io::Task<Result<void>> Replicator::process_unread() {
  for (std::size_t i = 0; i < unread_.size();) {
    const RecordChange record = unread_[i];
    const catalog::KeyParts parts = catalog::split_key(record.key);
    HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(parts.repository));
    HANSA_CO_TRY(const auto manifest, oci::Digest::parse(parts.rest));
    std::optional<catalog::References> references;
    {
      HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
      if (view.revision() >= record.revision) {
        HANSA_CO_TRY(references, view.references(name, manifest));
      }
    }
    if (!references) {
      ++i;
      continue;
    }
    for (const oci::Digest& digest : references->blobs)
      HANSA_CO_RETURN_IF_ERROR(co_await check_blob(digest, record.revision));
    unread_.erase(unread_.begin() + static_cast<std::ptrdiff_t>(i));
  }
  co_return {};
}

// Returns the highest revision, up to `limit`, whose references are all known and whose blobs are not pending.
catalog::Revision Replicator::covered(catalog::Revision limit) const {
  for (const RecordChange& record : unread_) limit = std::min(limit, record.revision - 1);
  return missing_.covered(limit);
}

// Adds the blob to missing_ unless it is on this disk. The blob has been referenced since `revision` or earlier.
io::Task<Result<void>> Replicator::check_blob(oci::Digest digest, catalog::Revision revision, bool by_scan) {
  if (!wants(digest)) co_return {};
  auto info = co_await ports_.blobs.stat(digest);
  if (info) co_return {};
  // A file that cannot be examined counts as missing, so that it does not block the check of other blobs.
  const ErrorCode code = info.error().code;
  if (code != ErrorCode::not_found && code != ErrorCode::io) co_return info.error();
  bool may_be_older = false;
  // The query visits every manifest that references the blob, which may be all of them, so it runs off the executor.
  auto query = [&digest, &may_be_older](catalog::Snapshot& view) -> Result<MissingBlobs::Blob> {
    HANSA_TRY(may_be_older, catalog::CoveredLinks(view).has_unlinked_reference(digest));
    HANSA_TRY(const auto first, view.referenced_since(digest));
    HANSA_TRY(const auto size, view.size_of(digest));
    return MissingBlobs::Blob{.digest = digest, .since = first, .size = size};
  };
  HANSA_CO_TRY(MissingBlobs::Blob blob,
               co_await ports_.catalog.read(catalog::Freshness::local, io::Pool::metadata, std::move(query)));
  // Use the earliest revision. Otherwise a watermark between the two revisions would wrongly claim the blob.
  const catalog::Revision since = blob.since == 0 ? revision : std::min(blob.since, revision);
  blob.since = since;
  const bool is_exception = std::ranges::binary_search(published_.exceptions, digest);
  const bool applies = !published_.at.empty() && published_.at.rbegin()->first >= placement_->layout().assigned_since;
  const catalog::Revision reached = applies ? published_.at.rbegin()->second : 0;
  const bool claimed = applies && since <= reached && placement_->assigns(ports_.node, digest);
  // A removed link may have referenced the blob before any present record did, for example before a drain began. So the
  // watermark must not advance at all, and a loss that it cannot list withdraws all of it.
  if (may_be_older && !mutant(Mutant::watermark_passes_unlinked_blob)) {
    blob.since = is_exception || claimed ? 0 : std::min(since, reached + 1);
  }
  if (!is_exception && !claimed) {
    missing_.add_pending(blob, ports_.clock.monotonic(), by_scan);
    co_return {};
  }
  if (!is_exception) {
    ports_.log.error("a replicated blob is missing from this disk; fetching it from a peer",
                     {{"digest", digest.text()}});
  }
  missing_.add_lost(blob, ports_.clock.monotonic());
  urgent_ = urgent_ || !is_exception;
  co_return {};
}

}  // namespace hansa::cluster
