#include "store/meta/log/view.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "store/meta/log/frame.h"

namespace hansa::meta::log {
namespace {

constexpr std::size_t max_recent_entries = 64;
constexpr std::size_t max_recent_bytes = max_peer_body_bytes / 2;
constexpr io::Duration max_wait_for_view = std::chrono::minutes(1);

}  // namespace

Error view_loading_error() {
  return make_error(ErrorCode::unavailable, "this node's view of the metadata is being loaded; try again soon");
}

View::View(const StorePorts& ports, const StoreOptions& options, Health& health, Checkpoints& checkpoints,
           std::unique_ptr<sqlite::Replica> replica)
    : options_(options),
      health_(health),
      checkpoints_(checkpoints),
      replica_(std::move(replica)),
      thread_(options.own_thread),
      lost_changes_(ports.disk, ports.clock, ports.log, options.view.path, options.describe_difference) {
  const sqlite::ReplicaPosition stored = replica_->position();
  auto state = decode_state(stored.origin, options_.cluster_id);
  if (state && state->revision == stored.revision) {
    state_ = *std::move(state);
    content_epoch_ = epoch_of(entry());
    from_disk_ = true;
  } else {
    needs_load_ = must_discard_ = true;
  }
  report();
}

Result<std::unique_ptr<sqlite::ReadTransaction>> View::read() {
  const std::uint64_t before = suspensions_;
  if (!ready_) return view_loading_error();
  HANSA_TRY(auto transaction, replica_->read());
  if (suspensions_ != before) return view_loading_error();  // A load may have begun to change the file.
  return transaction;
}

Result<ViewSums> View::sums(const sqlite::SumRange& range) {
  const std::uint64_t suspensions = suspensions_;
  const bool was_ready = ready_;
  const sqlite::ReplicaPosition before = replica_->position();
  HANSA_TRY(auto sums, replica_->sums(range));
  const bool stable = was_ready && suspensions == suspensions_ && sums.revision == before.revision;
  return ViewSums{.head_version = stable ? before.head_version : 0,
                  .revision = sums.revision,
                  .last = std::move(sums.last),
                  .sums = std::move(sums.sums)};
}

Result<std::unique_ptr<Subscription>> View::follow(Revision from, std::function<void(const ChangeSet&)> listener) {
  // A snapshot may show a revision that the feed has not published yet. The listener then receives that revision too.
  const auto stored = replica_->read();
  if (stored && from <= (*stored)->revision()) from = std::min(from, feed_->newest());
  return feed_->follow(from, std::move(listener));
}

std::vector<Entry> View::recent_entries(std::uint64_t entry) const {
  const auto first = std::ranges::upper_bound(recent_, entry, {}, [](const Entry& one) { return one.position.entry; });
  return {first, recent_.end()};
}

io::Task<Result<void>> View::apply(std::vector<Entry> entries) {
  if (needs_load_ || entries.empty()) co_return {};
  HANSA_CO_TRY(const auto permit, co_await writing_.take(max_wait_for_view));
  if (from_disk_) co_await lost_changes_.report(*replica_, thread_);  // The previous process may have left that.
  std::erase_if(entries, [this](const Entry& one) { return one.position.entry <= entry(); });
  if (needs_load_ || entries.empty() || entries.front().position.entry != entry() + 1) co_return {};
  const Position* last = &state_.position;
  for (const Entry& one : entries) {
    if (one.position.entry != last->entry + 1 || one.previous_hash != last->hash) {
      co_return make_error(
          ErrorCode::conflict,
          fmt::format("entry {} does not continue the entries that this node has applied", one.position.entry));
    }
    last = &one.position;
  }
  const std::string origin = encode_state(options_.cluster_id, state_);
  State next = state_;
  Effects effects;
  auto write = [&] {
    return replica_->update([&](const sqlite::VersionLookup& lookup) -> Result<sqlite::ReplicaUpdate> {
      if (replica_->position().origin != origin) return view_loading_error();
      HANSA_TRY(effects, apply_entries(next, entries, lookup));
      return sqlite::ReplicaUpdate{.changes = effects.changes, .origin = encode_state(options_.cluster_id, next)};
    });
  };
  auto written = co_await thread_.run(std::move(write));
  if (!written) {
    // The file was corrupt and has been replaced, or a transaction that reported an error took effect.
    if (replica_->position().origin != origin) invalidate();
    co_return make_error(ErrorCode::unavailable, "failed to write the view: " + written.error().message);
  }
  state_ = std::move(next);
  remember(std::move(entries));
  if (ready_) {
    for (ChangeSet& changes : effects.changes) feed_->publish(std::move(changes));
  }
  report();
  if (on_applied) on_applied(effects.batches);
  if (state_.format > newest_format) co_return health_.stop(newer_format_error(state_.format));
  if (state_.sealed && ready_) {
    co_return health_.stop(make_error(ErrorCode::corrupt,
                                      "the commit log is being restored; start this node again "
                                      "when `hansa metadata restore-log` has finished"));
  }
  co_return {};
}

void View::remember(std::vector<Entry> entries) {
  for (Entry& one : entries) {
    applied_bytes_ += one.bytes->size();
    recent_bytes_ += one.bytes->size();
    recent_.push_back(std::move(one));
  }
  while (recent_.size() > max_recent_entries || recent_bytes_ > max_recent_bytes) {
    recent_bytes_ -= recent_.front().bytes->size();
    recent_.pop_front();
  }
}

io::Task<Result<void>> View::load(CheckpointRef checkpoint) {
  HANSA_CO_TRY(const auto permit, co_await writing_.take(max_wait_for_view));
  if (ready_) health_.update([](StoreHealth& health, LogStatus&) { ++health.resyncs; });
  needs_load_ = true;
  from_disk_ = false;
  suspend_reads();
  recent_.clear();
  recent_bytes_ = 0;
  if (on_load) on_load();
  auto loaded = co_await replace_content(std::move(checkpoint));
  if (loaded) co_await lost_changes_.report(*replica_, thread_);
  needs_load_ = !loaded || must_discard_;
  report();
  co_return loaded;
}

// A load writes only the records that differ, so what an unfinished one has written is kept for the next.
io::Task<Result<void>> View::replace_content(CheckpointRef checkpoint) {
  const std::uint64_t epoch = epoch_of(checkpoint.entry);
  // Another epoch may use the same revisions for other changes.
  if (std::exchange(must_discard_, false) || epoch != content_epoch_ || checkpoint.name.empty()) {
    auto clear = [this, is_restored = epoch != content_epoch_]() -> Result<void> {
      if (is_restored) HANSA_RETURN_IF_ERROR(lost_changes_.save(*replica_));
      return replica_->discard();
    };
    auto cleared = co_await thread_.run(std::move(clear));
    if (!cleared) must_discard_ = true;
    HANSA_CO_RETURN_IF_ERROR(std::move(cleared));
    content_epoch_ = epoch;
  }
  if (checkpoint.name.empty()) {
    auto begin_empty = [this]() -> Result<void> {
      HANSA_RETURN_IF_ERROR(replica_->begin_load());
      HANSA_RETURN_IF_ERROR(replica_->finish_load(0, encode_state(options_.cluster_id, State{})));
      return {};
    };
    HANSA_CO_RETURN_IF_ERROR(co_await thread_.run(std::move(begin_empty)));
    state_ = State{};
    co_return {};
  }
  HANSA_CO_TRY(CheckpointSummary loaded, co_await checkpoints_.load(std::move(checkpoint), *replica_, thread_));
  state_ = std::move(loaded.state);
  health_.update([&loaded](StoreHealth& health, LogStatus&) { health.loaded_keys = loaded.records; });
  co_return {};
}

void View::set_ready() {
  if (ready_ || needs_load_) return;
  ready_ = true;
  report();
  feed_->restart({.revision = state_.revision, .changes = {}, .more = true});
  if (on_applied) on_applied({});
}

void View::invalidate() {
  needs_load_ = must_discard_ = true;
  if (ready_) health_.update([](StoreHealth& health, LogStatus&) { ++health.resyncs; });
  suspend_reads();
}

void View::suspend_reads() {
  ready_ = false;
  ++suspensions_;
  report();
}

void View::report() {
  health_.update([this](StoreHealth& health, LogStatus& status) {
    health.loading = !ready_;
    health.applied = state_.revision;
    health.target = ready_ ? state_.revision : std::max(health.target, state_.revision);
    health.alarm = state_.alarm ? "rewound" : "";
    health.version = fmt::format("commit log format {}", state_.format);
    status.entry = entry();
    status.format = state_.format;
    status.common_format = common_format(state_);
    status.node_leases = state_.node_leases.size();
  });
}

}  // namespace hansa::meta::log
