// What a disk is said to hold: when a mark is put, and what it says.
#include <algorithm>

#include "cluster/replication/replicator.h"

namespace hansa::cluster {

io::Task<Result<void>> Replicator::publish(bool believed) {
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (!urgent_ && now - put_when_ < publish_interval) co_return Result<void>{};
  catalog::ClusterLayout layout;
  catalog::Revision laid_out = 0;
  {
    HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
    HANSA_CO_TRY(auto stored, view.layout());
    if (!stored) co_return Result<void>{};
    layout = std::move(stored->record);
    laid_out = stored->mod;
    // The feed may be behind the layout that this snapshot shows; a mark never claims more than was looked at.
    if (stored->mod > taken_ && !urgent_) co_return Result<void>{};
  }
  const bool inside = std::ranges::find(layout.members, ports_.node) != layout.members.end();
  if (!inside) co_return Result<void>{};
  catalog::ReplicationWatermark mark = put_;
  mark.disk = ports_.disk;
  mark.but = missing_.left_out();
  // Every layout gives everything to each of its members, so that a scan under an older one serves.
  const bool whole = scanned_ && believed;
  if (whole) {
    mark.at = {{layout.number, covered(taken_)}};
  } else {
    // The one of before stands, but goes back where `but` has no room for all that is known to be missing.
    for (auto& [number, revision] : mark.at) revision = covered(revision);
  }
  // Marks that tell nothing new of any blob would only keep the cluster's log busy.
  const bool news = put_relevant_ != relevant_ || put_layout_ != layout.number || put_.at.empty() || put_behind_;
  const bool moved = mark.at != put_.at && news;
  const bool alone = layout.members.size() == 1 && put_layout_ == layout.number && !put_.at.empty();
  const std::uint64_t left_out_changes = missing_.left_out_changes();
  if (!urgent_ && put_left_out_ == left_out_changes && (!moved || alone)) co_return Result<void>{};
  const catalog::Revision relevant = relevant_;
  // One that is put in a hurry may be older than the layout, which then waits for the next.
  const bool behind = !whole || missing_.owed() != 0 || !unread_.empty() || taken_ < laid_out;
  if (ports_.number_mark) {
    const auto number = co_await ports_.number_mark();
    if (!number) co_return co_await take_back_only(number.error());
    mark.number = *number;
  }
  HANSA_CO_CHECK(co_await put(std::move(mark)));
  put_layout_ = put_.at.contains(layout.number) ? layout.number : 0;
  put_left_out_ = left_out_changes;
  put_relevant_ = relevant;
  put_behind_ = behind;
  co_return Result<void>{};
}

// A copy of this disk from the time of the last number passes for this disk (H4), so under that number nothing is said
// that was not true of the copy. What is lost is said all the same.
io::Task<Result<void>> Replicator::take_back_only(Error no_number) {
  if (no_number.code == ErrorCode::cancelled) co_return no_number;
  if (unnumbered_pace_.count(ports_.clock.boot())) {
    ports_.log.warn("disk.json cannot be written; until it can, the cluster does not count on what this disk gains",
                    {{"error", no_number.message}});
  }
  catalog::ReplicationWatermark mark = missing_.narrow(put_);
  mark.disk = ports_.disk;
  put_behind_ = true;
  if (urgent_ || mark.at != put_.at || mark.but != put_.but) co_return co_await put(std::move(mark));
  put_when_ = ports_.clock.monotonic();
  co_return Result<void>{};
}

io::Task<Result<void>> Replicator::put(catalog::ReplicationWatermark mark) {
  catalog::Planner plan = [id = ports_.node, boot = ports_.boot,
                           mark](const catalog::Planning& planning) -> Result<catalog::Plan> {
    if (!mark.at.empty() && mark.at.rbegin()->second > planning.view.revision()) {
      return make_error(ErrorCode::unavailable, "the metadata store went back in time; this mark is of what was lost");
    }
    return plan_hold(planning, id, boot, mark);
  };
  urgent_ = false;
  auto done = co_await ports_.catalog.submit(std::move(plan));
  if (!done) {
    urgent_ = true;
    co_return done.error();
  }
  put_ = mark;
  put_when_ = ports_.clock.monotonic();
  const MutexLock lock(mutex_);
  progress_.marked = mark.at.empty() ? 0 : mark.at.rbegin()->second;
  co_return Result<void>{};
}

}  // namespace hansa::cluster
