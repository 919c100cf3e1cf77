// The part of Replicator that fetches the missing blobs.
#include <algorithm>

#include "cluster/replication/replicator.h"
#include "cluster/replication/small_blobs.h"

namespace hansa::cluster {
namespace {

// Each attempt downloads until the disk is full again, so attempts must be rare.
constexpr io::Duration full_disk_pause = std::chrono::seconds(10);
constexpr io::Duration outage_pause = std::chrono::seconds(1);
// This many failed fetches in a row mean that the peers are unreachable. Backfill then pauses for outage_pause.
constexpr std::size_t outage_failures = 50;

// A fetch also fails if a member that has the blob is busy or cannot be reached, so only a denial by each one counts.
io::Task<bool> no_live_peer_has(const Replicator::Ports* ports, oci::Digest digest) {
  if (!ports->live_peers) co_return false;
  const std::set<std::string> asked = ports->live_peers();
  for (const std::string& member : asked) {
    const bool lacks = co_await ports->member_lacks(member, digest);
    if (!lacks) co_return false;
  }
  co_return std::ranges::includes(asked, ports->live_peers());
}

}  // namespace

void Replicator::start_backfills() {
  if (!ports_.fetch || ports_.clock.monotonic() < backfill_paused_until_) return;
  while (backfill_weight_ < ports_.backfill_concurrency * small_blobs_per_transfer) {
    const auto digest = missing_.next(ports_.clock.monotonic());
    if (!digest) return;
    const std::uint64_t size = missing_.size_of(*digest);
    const bool shares_request = size > 0 && size <= max_small_blob_size && consecutive_failures_ == 0;
    const std::size_t weight = shares_request ? 1 : small_blobs_per_transfer;
    backfill_weight_ += weight;
    scope_->spawn("backfill", run_backfill(*digest, weight));
  }
}

io::Task<void> Replicator::run_backfill(oci::Digest digest, std::size_t weight) {
  const auto done = co_await backfill(digest);
  const bool unavailable = !done && done.error().code == ErrorCode::unavailable;
  if (unavailable && !missing_.is_unobtainable(digest)) {
    const bool unobtainable = co_await no_live_peer_has(&ports_, digest);
    if (unobtainable) missing_.mark_unobtainable(digest);
  }
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (!done && done.error().code == ErrorCode::out_of_space && !(ports_.is_full && ports_.is_full()))
    too_large_ = digest;
  if (done) {
    consecutive_failures_ = 0;
  } else if (missing_.fail(digest, now) && unavailable && ++consecutive_failures_ >= outage_failures) {
    consecutive_failures_ = 0;
    backfill_paused_until_ = std::max(backfill_paused_until_, now + outage_pause);
  } else if (done.error().code == ErrorCode::out_of_space && now + outage_pause >= backfill_paused_until_) {
    ports_.log.error("failed to backfill missing blobs because the disk is full; free some disk space",
                     {{"disk", ports_.disk}});
    backfill_paused_until_ = now + full_disk_pause;
  }
  backfill_weight_ -= weight;
  if (!(co_await io::current_context()).cancelled()) start_backfills();
}

io::Task<Result<void>> Replicator::backfill(oci::Digest digest) {
  HANSA_CO_TRY(const bool referenced, ports_.catalog.read(&catalog::Snapshot::is_referenced, digest));
  if (!referenced) {
    missing_.remove(digest);
    co_return {};
  }
  const std::uint64_t assignments = assignments_;
  const bool needed = co_await is_needed_here(digest);
  if (needed && placement_->is_partial() && ports_.is_full && ports_.is_full()) {
    co_return make_error(ErrorCode::out_of_space, "this disk has too little free space for new replicas");
  }
  if (needed) HANSA_CO_RETURN_IF_ERROR(co_await ports_.fetch(digest));
  // A layout in between may have let this node drop the file again, or may assign it a blob that it did not need.
  if (assignments != assignments_) co_return make_error(ErrorCode::conflict, "the placement changed during the fetch");
  if (!needed) {
    missing_.remove(digest);
    co_return {};
  }
  backfilled_bytes_ += missing_.remove(digest);
  ++backfilled_blobs_;
  co_return {};
}

}  // namespace hansa::cluster
