#include "store/meta/log/rescuer.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "store/meta/log/checkpoint_schedule.h"

namespace hansa::meta::log {
namespace {

constexpr io::Duration max_wait_for_inspection = max_checkpoint_age;  // An inspection may write a checkpoint.
constexpr io::Duration max_last_inspection = std::chrono::seconds(4);
constexpr io::Duration max_last_repair = std::chrono::seconds(20);
// Per inspection of a log that cannot be listed. Three idle nodes write fewer entries in an hour.
constexpr std::uint64_t max_probed_entries = 256;
// Per routine inspection. It exceeds what a busy log gains in a minute, so the inspections reach its end.
constexpr std::uint64_t max_listed_entries = 5000;

std::string entry_text(std::uint64_t number) {
  return fmt::format("entry {}", number);
}

}  // namespace

void Rescuer::wake() {
  woken_ = true;
  wakeup_.notify();
}

io::Task<void> Rescuer::run() {
  io::TaskContext& context = co_await io::current_context();
  if (parts_.view.from_disk()) wake();  // The log may have lost entries while no node was running.
  while (!context.cancelled() && !parts_.health.stopped()) {
    const bool is_urgent = found_loss_ || parts_.health.damage();
    const io::Duration delay = is_urgent ? parts_.timings.poll_interval : parts_.timings.verify_interval;
    co_await wakeup_.wait(delay);
    const bool is_routine = parts_.trimmer.is_responsible() && parts_.health.admit(Health::Access::read);
    const bool has_cause = std::exchange(woken_, false) || is_urgent;
    if (!has_cause && !is_routine) continue;
    if (context.cancelled() || parts_.health.stopped()) break;
    const Extent extent = has_cause ? Extent::whole : Extent::part;
    const auto done = co_await inspect(true, extent);
    if (done || !found_loss_ || parts_.health.damage() || done.error().code == ErrorCode::cancelled) continue;
    parts_.ports.log.warn("failed to repair the commit log; retrying", {{"error", done.error().message}});
  }
}

io::Task<void> Rescuer::inspect_before_stop() {
  if (parts_.health.stopped() || (!parts_.health.damage() && !parts_.health.admit(Health::Access::read))) co_return;
  const auto first = co_await io::with_deadline(max_last_inspection, inspect());
  if (first || first.error().code != ErrorCode::timeout || (!found_loss_ && !parts_.health.damage())) co_return;
  const auto second = co_await io::with_deadline(max_last_repair, inspect());
  if (!second) parts_.ports.log.error("failed to repair the commit log", {{"error", second.error().message}});
}

io::Task<Result<void>> Rescuer::inspect(bool may_save_view, Extent extent) {
  HANSA_CO_TRY(const auto permit, co_await inspecting_.take(max_wait_for_inspection));
  const bool was_damaged = parts_.health.damage().has_value();
  if (was_damaged) extent = Extent::whole;
  auto done = co_await repair(extent);
  // Damage that was reported meanwhile has not been examined. Rounds skip their checks from then on.
  if (parts_.health.damage() && !was_damaged && !parts_.health.stopped())
    done = co_await repair(Extent::whole);
  else if (!was_damaged)
    co_return done;
  if (done) {
    parts_.health.repaired();
    co_return done;
  }
  if (parts_.health.stopped() || done.error().code == ErrorCode::cancelled) co_return done;
  // The view is also saved if only the log is away, because the bucket may still be there.
  if (may_save_view) HANSA_CO_RETURN_IF_ERROR(co_await save_view());
  co_return done.error().code == ErrorCode::corrupt ? parts_.health.damage().value_or(done.error()) : done.error();
}

io::Task<Result<void>> Rescuer::repair(Extent extent) {
  const bool is_damaged = parts_.health.damage().has_value();
  const TrimPoint point = parts_.client.trim_point();
  HANSA_CO_TRY(const Listed listed, co_await parts_.reader.survey());
  if (!listed.empty() && parts_.view.ready() && epoch_of(listed.front().entry) > epoch_of(parts_.view.entry())) {
    co_return parts_.health.damaged(Damage::loss, "a restore has begun, and this node's view is from before it");
  }
  // A peer may have the entries that this node cannot read.
  if (is_damaged) HANSA_CO_RETURN_IF_ERROR(co_await parts_.peers.compare_positions());
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.reader.sync());
  const std::uint64_t missing_points = parts_.reader.missing_trim_points();
  HANSA_CO_TRY(std::string loss, co_await find_lost_suspect());
  if (missing_points > 0) {
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.client.refresh_trim_point());
    loss = fmt::format("trim point {} is missing", parts_.client.trim_point().number + 1);
    // A new trim point releases the same entries as the first that is missing. Later ones may have released more.
    if (parts_.reader.missing_trim_points() > 1) co_return parts_.health.damaged(Damage::loss, loss);
  }
  if (loss.empty()) {
    const Extent searched = found_loss_ ? Extent::whole : extent;
    HANSA_CO_TRY(loss, co_await find_lost_entry(searched));
  }
  if (loss.empty()) {
    HANSA_CO_TRY(loss, co_await find_lost_checkpoint(point, listed));
  }
  found_loss_ = !loss.empty();
  HANSA_CO_RETURN_IF_ERROR(co_await review_saved_views(listed, loss.empty()));
  if (is_damaged || found_loss_) {
    HANSA_CO_TRY(const std::size_t answers, co_await parts_.peers.compare_positions());
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.reader.sync());  // Fails if a peer is ahead of the log.
    HANSA_CO_RETURN_IF_ERROR(co_await join_end(answers));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.client.keep_trim_point());
  if (found_loss_) {
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.trimmer.rescue());
    parts_.ports.log.warn("repaired the commit log with a checkpoint; remove any rule that deletes its items",
                          {{"url", parts_.ports.commit_log.location()}, {"error", loss}});
  }
  found_loss_ = false;
  parts_.reader.clear_suspects();
  co_return {};
}

io::Task<Result<std::string>> Rescuer::find_lost_suspect() {
  auto suspects = parts_.reader.suspects();
  suspects[parts_.view.entry()] = parts_.view.state().position.hash;
  std::string loss;
  for (const auto& [number, hash] : suspects) {
    if (number == 0 || number > parts_.view.entry()) continue;
    HANSA_CO_TRY(const auto stored, co_await parts_.client.get_sound_entry(number));
    if (stored && (hash.empty() || stored->position.hash == hash)) continue;
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.client.refresh_trim_point());
    const TrimPoint& point = parts_.client.trim_point();
    if (stored && number > point.through) {
      co_return parts_.health.damaged(Damage::fork, entry_text(number) + ", which this node has applied, is different");
    }
    if (number > point.checkpoint.entry) loss = entry_text(number) + " is missing or damaged";
  }
  co_return loss;
}

void Rescuer::select_part(std::uint64_t& first, std::uint64_t& last, std::uint64_t limit) const {
  if (last - first >= limit && probed_ >= first && probed_ < last) first = probed_ + 1;
  last = std::min(last, first + limit - 1);
}

// The entries that the newest checkpoint covers are not needed.
io::Task<Result<std::string>> Rescuer::find_lost_entry(Extent extent) {
  std::uint64_t first = parts_.client.trim_point().checkpoint.entry + 1;
  const std::uint64_t end = parts_.view.entry();
  std::uint64_t last = end;
  if (first > last) co_return std::string();
  if (extent == Extent::part) select_part(first, last, max_listed_entries);
  auto found = co_await parts_.client.list_entries(first, last);
  if (!found && found.error().code == ErrorCode::unsupported) {
    select_part(first, last, max_probed_entries);
    std::vector<std::uint64_t> numbers(last - first + 1);
    std::iota(numbers.begin(), numbers.end(), first);
    found = co_await parts_.client.probe_entries(std::move(numbers));
  }
  if (!found) co_return std::move(found).error();
  if (found->size() == last - first + 1) {
    // The log grows between any two inspections, so they would otherwise follow its end and never start over.
    probed_ = last == end ? 0 : last;
    co_return std::string();
  }
  HANSA_CO_RETURN_IF_ERROR(co_await parts_.client.refresh_trim_point());
  for (std::uint64_t number = std::max(first, parts_.client.trim_point().checkpoint.entry + 1); number <= last;
       ++number) {
    if (!std::ranges::binary_search(*found, number)) co_return entry_text(number) + " is missing";
  }
  co_return std::string();
}

// `point` was known before the list was made. Its checkpoints may be deleted as soon as there is a newer one.
io::Task<Result<std::string>> Rescuer::find_lost_checkpoint(TrimPoint point, const Listed& listed) {
  // A checkpoint at the same position would keep the same previous one.
  if (parts_.view.entry() <= point.checkpoint.entry) point.previous = {};
  for (const CheckpointRef* ref : {&point.checkpoint, &point.previous}) {
    if (ref->name.empty()) continue;
    HANSA_CO_TRY(const bool complete, co_await parts_.checkpoints.is_complete(*ref, listed));
    if (complete) continue;
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.client.refresh_trim_point());
    if (parts_.client.trim_point().number == point.number) co_return "the checkpoint " + ref->name + " is incomplete";
  }
  co_return std::string();
}

// A saved view of another history shows a fork, which every further commit would widen.
io::Task<Result<void>> Rescuer::review_saved_views(const Listed& listed, bool may_remove) {
  for (const ListedCheckpoint& one : listed) {
    if (!one.is_view() || epoch_of(one.entry) != epoch_of(parts_.view.entry())) continue;
    HANSA_CO_TRY(const Relation relation, co_await parts_.client.relate(one.entry, one.view_hash));
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.client.refresh_trim_point());
    const TrimPoint& point = parts_.client.trim_point();
    if (relation == Relation::off_chain && one.entry > point.through) {
      co_return parts_.health.damaged(Damage::fork, "the saved view " + one.name + " has other entries than the log");
    }
    if (may_remove && relation == Relation::on_chain && one.entry <= point.checkpoint.entry) {
      HANSA_CO_RETURN_IF_ERROR(co_await parts_.checkpoints.remove(one.keys));
    }
  }
  co_return {};
}

// Makes the view's last entry a stored one. If the log has lost its end, this puts the missing entries back, but only
// if the view remembers all of them, and every other node with a lease has said that it is not ahead.
io::Task<Result<void>> Rescuer::join_end(std::size_t answers) {
  Position wanted = parts_.view.state().position;
  std::vector<Entry> recent = parts_.view.recent_entries(0);
  const auto& leases = parts_.view.state().node_leases;
  const std::size_t others = leases.size() - leases.count(parts_.sender.node_lease());
  const std::string lost_end = entry_text(wanted.entry) + ", the last that this node has applied, is missing";
  std::vector<Entry> missing;
  while (wanted.entry != 0) {
    HANSA_CO_TRY(const auto stored, co_await parts_.client.get_sound_entry(wanted.entry));
    if (stored && stored->position == wanted) break;
    HANSA_CO_RETURN_IF_ERROR(co_await parts_.client.refresh_trim_point());
    if (wanted.entry <= parts_.client.trim_point().through) co_return view_loading_error();
    if (stored) co_return parts_.health.damaged(Damage::fork, entry_text(wanted.entry) + " is different");
    if (recent.empty() || wanted.entry == 1) co_return parts_.health.damaged(Damage::loss, lost_end);
    wanted = {.entry = wanted.entry - 1, .hash = recent.back().previous_hash};
    missing.push_back(std::move(recent.back()));
    recent.pop_back();
  }
  if (!missing.empty() && answers < others) {
    co_return parts_.health.damaged(Damage::loss, lost_end + ", and a node that does not answer may have later ones");
  }
  for (; !missing.empty(); missing.pop_back()) {
    const ItemName slot{Series::entry, missing.back().position.entry};
    HANSA_CO_TRY(const bool stored, co_await parts_.client.create_and_confirm(slot, missing.back().bytes));
    if (!stored) co_return parts_.health.damaged(Damage::loss, entry_text(slot.number) + " is damaged or different");
  }
  co_return {};
}

io::Task<Result<void>> Rescuer::save_view() {
  if (parts_.view.needs_load() || parts_.view.entry() == 0 || parts_.view.state().sealed) co_return {};
  HANSA_CO_TRY(const Listed listed, co_await find_checkpoints(parts_.ports.bucket, parts_.prefix));
  if (const ListedCheckpoint* saved = find_saved_view(listed, parts_.view.state().position)) {
    parts_.health.view_saved(saved->name);
    co_return {};
  }
  HANSA_CO_TRY(std::string name, co_await parts_.trimmer.save_view());
  parts_.ports.log.warn("saved this node's view of the metadata for a restore", {{"path", name}});
  parts_.health.view_saved(std::move(name));
  co_return {};
}

}  // namespace hansa::meta::log
