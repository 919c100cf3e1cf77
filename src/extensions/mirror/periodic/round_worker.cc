#include "extensions/mirror/periodic/round_worker.h"

#include <algorithm>

#include "base/io/backoff.h"
#include "base/io/wait.h"
#include "catalog/jobs/parallel.h"

namespace hansa::mirror::periodic {
namespace {

io::Duration longer_pause(io::Duration pause) {
  return std::max(check_interval, io::doubled(pause, 1, max_failure_pause));
}

std::size_t first_shard(const Shards& shards) {
  std::size_t shard = 0;
  while (shard < shard_count && !shards[shard]) ++shard;
  return shard;
}

}  // namespace

io::Task<void> RoundWorker::run() {
  io::Duration pause = check_interval;
  while (co_await io::sleep_for(pause)) {
    const auto done = co_await step();
    if (!done && done.error().code != ErrorCode::cancelled) {
      ports_.log.warn("failed to continue the periodic sync",
                      {{"upstream", upstream_->client->name()}, {"error", done.error().message}});
    }
    pause = done ? check_interval : longer_pause(pause);
  }
}

io::Task<Result<void>> RoundWorker::step() {
  HANSA_CO_RETURN_IF_ERROR(co_await report());  // If the previous one failed.
  HANSA_CO_TRY(auto record, due_round());
  if (!record || !has_work(*record)) co_return {};
  // The view may lack a finished round, in particular after a restart.
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
  HANSA_CO_TRY(record, due_round());
  if (!record || !has_work(*record)) co_return {};
  if (is_stale(*record)) HANSA_CO_RETURN_IF_ERROR(co_await begin(record->number));

  const jobs::Step lane = [this](std::size_t) { return sync_shards(); };
  HANSA_CO_RETURN_IF_ERROR(co_await jobs::run_parallel(concurrent_repositories, concurrent_repositories, lane));

  // Empty shards go with any report, so that a node without repositories need not write.
  const bool reports_anyway = !round_->unreported.shards.empty();
  if (reports_anyway || (round_->occupied & ~record->done).none()) {
    for (std::size_t shard = 0; shard < shard_count; ++shard) {
      if (!round_->occupied[shard]) round_->unreported.shards[shard] = {};
    }
  }
  co_return co_await report();
}

Result<std::optional<RoundRecord>> RoundWorker::due_round() {
  HANSA_TRY(RoundRecord record, ports_.catalog.read(read_round, key_));
  if (record.last) {
    counters_.update(upstream_->client->name(), [&last = *record.last](Counters& counters) {
      if (last.finished_ms < counters.last_round_ms) return;  // Another entry has the same name.
      counters.last_round_ms = last.finished_ms;
      counters.last_round_failures = last.tally.failed;
    });
  }
  const io::MonotonicTime now = ports_.clock.monotonic();
  const io::Duration interval = upstream_->settings.poll_interval;
  const bool joined = record.running || (round_ && round_->number == record.number);
  // If the wall clocks of two nodes disagree, each would otherwise find the other's round overdue at once.
  const bool too_soon = !joined && began_ && now - *began_ < round_delay(record, interval) / 2;
  if (too_soon || !is_due(record, interval, io::unix_ms(ports_.clock.wall()))) {
    progress_.reset();
    return std::optional<RoundRecord>();
  }
  // A takeover lasts for the round. Otherwise its own first report would count as the progress of the other node.
  const bool same_round = progress_ && progress_->number == record.number;
  if (!same_round || (progress_->done != record.done && now - progress_->since < takeover_delay)) {
    progress_ = Progress{.number = record.number, .done = record.done, .since = now};
  }
  return std::optional(std::move(record));
}

Shards RoundWorker::available(const RoundRecord& record) const {
  const bool stalled = ports_.clock.monotonic() - progress_->since >= takeover_delay;
  if (!stalled && !peers_.empty() && ports_.catalog.peer_records().is_self_slow()) return {};
  return stalled ? ~record.done : shards_of_node(key_, ports_.node, peers_) & ~record.done;
}

bool RoundWorker::is_stale(const RoundRecord& record) const {
  // The record lacks a reported shard only if the metadata was restored from a backup.
  return !round_ || round_->number != record.number || (round_->taken & ~record.done).any();
}

bool RoundWorker::has_work(const RoundRecord& record) const {
  const Shards shards = available(record);
  if (is_stale(record)) return shards.any();
  if ((round_->occupied & ~record.done).none()) return shards.any();  // Only empty shards remain to be reported.
  return (shards & round_->occupied).any();
}

io::Task<Result<void>> RoundWorker::begin(std::uint64_t number) {
  Round round;
  round.number = number;
  round.unreported = {.number = number, .started_ms = io::unix_ms(ports_.clock.wall())};
  began_ = reported_ = ports_.clock.monotonic();
  pause_ = {};
  RepositorySync sync(ports_, counters_, upstream_, nullptr);
  HANSA_CO_TRY(Listing listing, co_await sync.list_repositories());
  auto divide = [&round, &listing] {
    for (oci::RepositoryName& name : listing.names) {
      const std::size_t shard = shard_of(name);
      round.occupied.set(shard);
      round.repositories[shard].push_back(std::move(name));
    }
  };
  co_await io::blocking(io::Pool::metadata, std::move(divide));
  if (listing.failure.failed != 0) round.occupied.set();
  round.unreported.common = std::move(listing.failure);
  round_ = std::move(round);
  co_return {};
}

io::Task<Result<void>> RoundWorker::sync_shards() {
  while (true) {
    // The owners are determined again for each shard, because nodes come and go during a round.
    HANSA_CO_TRY(const auto record, due_round());
    if (!record || record->number != round_->number) co_return {};
    const std::size_t shard = first_shard(available(*record) & round_->occupied & ~round_->taken);
    if (shard == shard_count) co_return {};
    round_->taken.set(shard);
    HANSA_CO_TRY(Tally tally, co_await sync_shard(shard));
    round_->unreported.shards[shard] = std::move(tally);
    if (ports_.clock.monotonic() - reported_ >= report_interval) HANSA_CO_RETURN_IF_ERROR(co_await report());
  }
}

io::Task<Result<Tally>> RoundWorker::sync_shard(std::size_t shard) {
  Tally total;
  const std::vector<oci::RepositoryName> names = std::exchange(round_->repositories[shard], {});
  for (const oci::RepositoryName& name : names) {
    if (pause_ > io::Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause_));
    RepositorySync sync(ports_, counters_, upstream_, nullptr);
    HANSA_CO_TRY(const Tally one, co_await sync.sync(name));
    pause_ = one.retry && one.copied + one.unchanged + one.skipped == 0 ? longer_pause(pause_) : io::Duration::zero();
    total.add(one);
  }
  co_return total;
}

io::Task<Result<void>> RoundWorker::report() {
  if (!round_ || round_->unreported.shards.empty()) co_return {};
  reported_ = ports_.clock.monotonic();
  // Other shards may finish during the commit.
  RoundReport sent = round_->unreported;
  round_->unreported.shards.clear();
  round_->unreported.common = {};
  bool ends_round = false;
  const catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(RoundRecord before, read_round(planning.view, key_));
    const auto after = merge_report(std::move(before), sent, 0);
    ends_round = after && !after->running;
    return plan_report(planning, key_, upstream_->settings.poll_interval, sent);
  };
  const auto done = co_await ports_.catalog.submit(planner);
  if (!done) {
    round_->unreported.shards.merge(sent.shards);
    round_->unreported.common.add(sent.common);
    co_return done.error();
  }
  if (ends_round) ports_.log.info("finished a round of periodic sync", {{"upstream", upstream_->client->name()}});
  co_return {};
}

}  // namespace hansa::mirror::periodic
