// The part of Replicator that decides when a watermark is published and what it claims.
#include <algorithm>

#include "cluster/membership/scaling.h"
#include "cluster/replication/replicator.h"

namespace hansa::cluster {

io::Task<Result<void>> Replicator::publish(bool verified) {
  const io::MonotonicTime now = ports_.clock.monotonic();
  // Every member applies every watermark, so a large cluster publishes less often, except after a layout change.
  const bool routine = published_layout_ == placement_->layout().number;
  const io::Duration interval = scaled_interval(publish_interval, routine ? placement_->layout().members.size() : 0);
  if (!urgent_ && now - published_at_ < interval) co_return {};
  catalog::ClusterLayout layout;
  catalog::Revision layout_revision = 0;
  {
    HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
    HANSA_CO_TRY(auto stored, view.layout());
    if (!stored) co_return {};
    HANSA_CO_RETURN_IF_ERROR(adopt_placement(view));
    layout = std::move(stored->record);
    layout_revision = stored->mod;
    // The feed may lag behind the layout in this snapshot. A watermark must not claim more than has been checked.
    if (stored->mod > checked_revision_ && !urgent_) co_return {};
  }
  const bool in_layout = std::ranges::find(layout.members, ports_.node) != layout.members.end();
  if (!in_layout) co_return {};
  catalog::ReplicationWatermark watermark = published_;
  watermark.disk = ports_.disk;
  watermark.exceptions = missing_.exceptions();
  // A scan under an older layout is still valid, because adopt_placement() discards it if the assignments differ.
  const bool complete = scanned_ && verified;
  if (complete) {
    watermark.at = {{layout.number, covered(checked_revision_)}};
  } else {
    // Keep the previous watermark, but lower it if the missing blobs do not all fit into the exceptions.
    for (auto& [number, revision] : watermark.at) revision = covered(revision);
  }
  // A watermark that adds no information about any blob would only cause needless commits.
  const bool has_news = published_content_revision_ != content_revision_ || published_layout_ != layout.number ||
                        published_.at.empty() || published_behind_;
  const bool moved = watermark.at != published_.at && has_news;
  const bool alone = layout.members.size() == 1 && published_layout_ == layout.number && !published_.at.empty();
  const std::uint64_t exception_changes = missing_.exception_changes();
  if (!urgent_ && published_exception_changes_ == exception_changes && (!moved || alone)) co_return {};
  const catalog::Revision content_revision = content_revision_;
  // An urgent watermark may be older than the layout. Another one must then follow, because the layout waits for it.
  const bool behind =
      !complete || missing_.pending_count() != 0 || !unread_.empty() || checked_revision_ < layout_revision;
  if (ports_.next_watermark_number) {
    const auto number = co_await ports_.next_watermark_number();
    if (!number) co_return co_await publish_losses_only(number.error());
    watermark.number = *number;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await commit(std::move(watermark)));
  published_layout_ = published_.at.contains(layout.number) ? layout.number : 0;
  published_exception_changes_ = exception_changes;
  published_content_revision_ = content_revision;
  published_behind_ = behind;
  co_return {};
}

// The sequence number could not be persisted, so a copy of this disk taken since the last number would be
// indistinguishable from the disk itself (H4). Such a copy lacks the newer blobs, so this only reports losses and never
// advances the watermark.
io::Task<Result<void>> Replicator::publish_losses_only(Error error) {
  if (error.code == ErrorCode::cancelled) co_return error;
  if (unnumbered_log_limiter_.count(ports_.clock.boot())) {
    ports_.log.warn("failed to write disk.json; the replication watermark will not advance until it can be written",
                    {{"error", error.message}});
  }
  catalog::ReplicationWatermark watermark = missing_.narrow(published_);
  watermark.disk = ports_.disk;
  published_behind_ = true;
  if (urgent_ || watermark.at != published_.at || watermark.exceptions != published_.exceptions)
    co_return co_await commit(std::move(watermark));
  published_at_ = ports_.clock.monotonic();
  co_return {};
}

io::Task<Result<void>> Replicator::commit(catalog::ReplicationWatermark watermark) {
  catalog::Planner plan = [id = ports_.node, boot = ports_.boot,
                           watermark](const catalog::Planning& planning) -> Result<catalog::Plan> {
    if (!watermark.at.empty() && watermark.at.rbegin()->second > planning.view.revision()) {
      return make_error(ErrorCode::unavailable,
                        "the metadata store was rolled back to before the revision of this watermark");
    }
    return plan_put_watermark(planning, id, boot, watermark);
  };
  urgent_ = false;
  auto done = co_await ports_.catalog.submit(std::move(plan));
  if (!done) {
    urgent_ = true;
    co_return done.error();
  }
  published_ = watermark;
  published_at_ = ports_.clock.monotonic();
  const MutexLock lock(mutex_);
  progress_.published = watermark.at.empty() ? 0 : watermark.at.rbegin()->second;
  co_return {};
}

}  // namespace hansa::cluster
