#include "extensions/mirror/periodic/sync_queue.h"

#include <algorithm>

#include "base/io/backoff.h"
#include "base/io/wait.h"
#include "catalog/jobs/parallel.h"

namespace hansa::mirror::periodic {

io::Task<Result<void>> SyncQueue::run() {
  return jobs::run_parallel(2, 2, [this](std::size_t task) { return task == 0 ? fetch_and_check() : check_overdue(); });
}

io::Task<Result<void>> SyncQueue::fetch_and_check() {
  const jobs::Step fetcher = [this](std::size_t) { return fetch_all(); };
  const auto fetched = co_await jobs::run_parallel(concurrent_repositories, concurrent_repositories, fetcher);
  is_fetching_ = false;
  changed_.notify();
  HANSA_CO_RETURN_IF_ERROR(fetched);
  const jobs::Step checker = [this](std::size_t) { return check_all(); };
  co_return co_await jobs::run_parallel(concurrent_repositories, concurrent_repositories, checker);
}

io::Task<Result<void>> SyncQueue::fetch_all() {
  while (true) {
    while (queued_tags_ > max_queued_tags) HANSA_CO_RETURN_IF_ERROR(co_await check_next());
    HANSA_CO_TRY(auto remote, assignment_.next());
    if (!remote) co_return {};
    HANSA_CO_RETURN_IF_ERROR(co_await fetch(*std::move(remote)));
  }
}

io::Task<Result<void>> SyncQueue::fetch(oci::RepositoryName remote) {
  if (pause_ > io::Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause_));
  RepositorySync sync = assignment_.make_sync();
  HANSA_CO_TRY(RepositoryPlan plan, co_await sync.plan(std::move(remote)));
  const auto entry = std::make_shared<Entry>(Entry{.plan = std::move(plan)});
  if (!entry->plan.stored.empty()) {
    ++entry->open_steps;
    checks_.push_back({.entry = entry, .tags = entry->plan.listed->size()});
    queued_tags_ += checks_.back().tags;
    changed_.notify();
  }
  HANSA_CO_RETURN_IF_ERROR(co_await sync.fetch_missing(entry->plan));
  co_return co_await end_step(*entry);
}

io::Task<Result<void>> SyncQueue::check_overdue() {
  const io::MonotonicTime due = clock_.monotonic() + max_check_delay;
  while (is_fetching_) {
    const io::Duration wait = due - clock_.monotonic();
    const bool is_early = wait > io::Duration::zero();
    const auto timeout = is_early ? std::optional(wait) : std::nullopt;
    if (!is_early && !checks_.empty()) {
      HANSA_CO_RETURN_IF_ERROR(co_await check_next());
    } else if (!co_await changed_.wait(timeout)) {
      co_return make_error(ErrorCode::cancelled, "the sync was cancelled");
    }
  }
  co_return {};
}

io::Task<Result<void>> SyncQueue::check_all() {
  while (!checks_.empty()) HANSA_CO_RETURN_IF_ERROR(co_await check_next());
  co_return {};
}

io::Task<Result<void>> SyncQueue::check_next() {
  const Check check = std::move(checks_.front());
  checks_.pop_front();
  queued_tags_ -= check.tags;
  HANSA_CO_TRY(const bool due, assignment_.is_still_due(check.entry->plan.remote));
  if (!due) co_return {};
  if (pause_ > io::Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause_));
  RepositorySync sync = assignment_.make_sync();
  HANSA_CO_RETURN_IF_ERROR(co_await sync.check_stored(check.entry->plan));
  co_return co_await end_step(*check.entry);
}

io::Task<Result<void>> SyncQueue::end_step(Entry& entry) {
  const Tally& so_far = entry.plan.tally;
  const bool all_failed = so_far.retry && so_far.copied + so_far.unchanged + so_far.skipped == 0;
  const io::Duration longer = std::max(first_failure_pause, io::doubled(pause_, 1, max_failure_pause));
  pause_ = all_failed && assignment_.pauses_after_failures ? longer : io::Duration::zero();
  if (--entry.open_steps > 0) co_return {};
  RepositorySync sync = assignment_.make_sync();
  HANSA_CO_TRY(Tally tally, co_await sync.finish(entry.plan));
  co_return co_await assignment_.on_finished(entry.plan.remote, std::move(tally));
}

}  // namespace hansa::mirror::periodic
