#include "extensions/events/leader_term.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/io/wait.h"

namespace hansa::events {
namespace {

constexpr std::size_t records_per_read = 200;
constexpr std::size_t removals_per_commit = meta::max_writes - 2;  // The others are the progress and `head`.

bool is_event_key(std::string_view key) {
  return key.starts_with(record_prefix);
}

void add_entry(Backlog::Entries& entries, const meta::KeyValue& stored, const std::vector<NamedSink>& sinks) {
  const auto record = decode_record(stored.value);
  Backlog::Entry entry{.bytes = stored.key.size() + stored.value.size(),
                       .time = record ? record->time : io::WallTime()};
  for (std::size_t sink = 0; sink < sinks.size(); ++sink) {
    entry.events.at(sink) = record ? static_cast<std::uint32_t>(record->count_events(sinks[sink].filter)) : 1;
  }
  entries[{.revision = stored.create, .key = stored.key}] = entry;
}

// The keys are not in the order of the commits, so pages from different snapshots could miss a record that is older
// than others on them.
Result<Backlog::Entries> read_all_entries(meta::Snapshot& snapshot, const std::vector<NamedSink>& sinks) {
  Backlog::Entries entries;
  for (catalog::RecordScan pages(record_prefix); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(snapshot));
    for (const meta::KeyValue& stored : page) add_entry(entries, stored, sinks);
  }
  return entries;
}

Result<Backlog::Entries> read_entries(const DeliveryPorts& ports, const jobs::FeedBatch& batch) {
  HANSA_TRY(const auto snapshot, ports.store.snapshot());
  if (batch.rescan) return read_all_entries(*snapshot, ports.sinks);
  Backlog::Entries entries;
  for (const std::string& key : batch.keys) {
    HANSA_TRY(const auto stored, snapshot->get(key));
    if (stored) add_entry(entries, *stored, ports.sinks);
  }
  return entries;
}

// Unreadable progress only causes duplicates.
Result<Progress> read_progress(meta::MetadataStore& store) {
  HANSA_TRY(const auto snapshot, store.snapshot());
  HANSA_TRY(const auto stored, snapshot->get(progress_key));
  return stored ? decode_progress(stored->value).value_or(Progress()) : Progress();
}

Result<catalog::Plan> plan_progress(const catalog::Planning& planning, const catalog::TaskLeadership& leadership,
                                    const Progress& progress, const std::vector<Position>& removed) {
  HANSA_TRY(const auto leader, planning.view.get(leadership.key));
  if (!leader || leader->create != leadership.create) {
    return make_error(ErrorCode::conflict, "this node is no longer the one that delivers events");
  }
  meta::Commit commit = catalog::empty_commit(planning);
  commit.compares.push_back(
      {.key = leadership.key, .equals = leadership.create, .field = meta::Compare::Field::create});
  commit.puts.push_back(encode_progress(progress, planning.operation));
  for (const Position& position : removed) commit.deletes.push_back(position.key);
  return catalog::Plan{.commit = std::move(commit), .supply = std::nullopt, .repeatable = true};
}

}  // namespace

LeaderTerm::LeaderTerm(const DeliveryPorts& ports, catalog::TaskLeadership leadership, io::Executor& executor)
    : ports_(ports),
      leadership_(std::move(leadership)),
      backlog_(ports.sinks.size(), ports.limits),
      feed_(ports.store, is_event_key),
      scope_(executor) {}

io::Task<Result<void>> LeaderTerm::start() {
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
  HANSA_CO_TRY(const Progress stored, read_progress(ports_.store));
  for (std::size_t sink = 0; sink < ports_.sinks.size(); ++sink) {
    const auto found = stored.find(ports_.sinks[sink].id);
    if (found != stored.end()) backlog_.set_delivered(sink, found->second);
  }
  HANSA_CO_RETURN_IF_ERROR(feed_.start(std::nullopt));
  HANSA_CO_RETURN_IF_ERROR(co_await read_changes());
  saved_ = progress();
  for (std::size_t sink = 0; sink < ports_.sinks.size(); ++sink) {
    scope_.spawn("deliver events", workers_.emplace_back(ports_, backlog_, sink).run());
  }
  co_return {};
}

io::Task<Result<void>> LeaderTerm::read_changes() {
  const jobs::FeedBatch batch = feed_.peek(records_per_read);
  if (!batch.rescan && batch.keys.empty()) co_return {};
  auto read = [this, &batch] { return read_entries(ports_, batch); };
  // The receiver of an event may pull from any node at once.
  HANSA_CO_TRY(auto entries, co_await ports_.catalog.read(catalog::Freshness::monotonic,
                                                          io::blocking(io::Pool::metadata, std::move(read))));
  if (batch.rescan) {
    backlog_.replace(std::move(entries));
  } else {
    backlog_.add(entries);
  }
  feed_.acknowledge(batch);
  for (SinkWorker& worker : workers_) worker.wake();
  co_return {};
}

io::Task<Result<void>> LeaderTerm::follow(io::Duration span) {
  const io::BootTime began = ports_.catalog.boot_time();
  for (io::Duration left = span; left > io::Duration::zero(); left = span - (ports_.catalog.boot_time() - began)) {
    HANSA_CO_RETURN_IF_ERROR(co_await feed_.wait(left));
    HANSA_CO_RETURN_IF_ERROR(co_await read_changes());
  }
  co_return {};
}

Progress LeaderTerm::progress() const {
  Progress progress;
  for (std::size_t sink = 0; sink < ports_.sinks.size(); ++sink) {
    progress[ports_.sinks[sink].id] = backlog_.delivered(sink);
  }
  return progress;
}

io::Task<Result<void>> LeaderTerm::save() {
  while (true) {
    const std::vector<Position> removed = backlog_.removable(removals_per_commit);
    const Progress now = progress();
    if (removed.empty() && now == saved_) break;
    catalog::Planner plan = [&](const catalog::Planning& planning) {
      return plan_progress(planning, leadership_, now, removed);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(std::move(plan)));
    saved_ = now;
    count_overflow(backlog_.remove(removed));
    if (removed.size() < removals_per_commit) break;
  }
  co_return {};
}

void LeaderTerm::count_overflow(const std::vector<std::uint64_t>& missed) {
  for (std::size_t sink = 0; sink < missed.size(); ++sink) {
    if (missed[sink] == 0) continue;
    const std::uint64_t total = ports_.statistics.sinks.at(sink).overflowed += missed[sink];
    if (!overflow_log_.count(ports_.catalog.boot_time())) continue;
    ports_.log.error("dropped the oldest events because the outbox is full", {{"sink", sink}, {"count", total}});
  }
}

void LeaderTerm::publish_pending() const {
  const io::WallTime now = ports_.catalog.wall_time();
  for (std::size_t sink = 0; sink < ports_.sinks.size(); ++sink) {
    const Backlog::Pending pending = backlog_.pending(sink);
    const io::Duration age = std::max(now - pending.oldest.value_or(now), io::Duration::zero());
    SinkStatistics& statistics = ports_.statistics.sinks.at(sink);
    statistics.pending = pending.events;
    statistics.pending_seconds = static_cast<std::uint64_t>(std::chrono::floor<std::chrono::seconds>(age).count());
  }
}

io::Task<void> LeaderTerm::stop() {
  return scope_.close();
}

}  // namespace hansa::events
