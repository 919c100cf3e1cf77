#include "net/http/pacing/pacer.h"

#include <utility>

namespace hansa::http {

PacedBody Pacer::begin(const Transfer& transfer, const std::string& client) {
  if (transfer.priority == Priority::peer || transfer.priority == Priority::background) return {transfer.priority};
  const MutexLock lock(mutex_);
  return {.priority = transfer.priority,
          .pull = pulls_.find(client, transfer.repository, transfer.pull_age, clock_.monotonic()),
          .number = ++bodies_};
}

io::Duration Pacer::age_of_pull(const std::string& client, std::string_view repository) {
  const MutexLock lock(mutex_);
  const io::MonotonicTime now = clock_.monotonic();
  return pulls_.find(client, repository, {}, now)->age(now);
}

io::Task<Pacer::Grant> Pacer::take(const PacedBody& body, std::uint64_t wanted) {
  const Grant grant = request(body, wanted, (co_await io::current_context()).executor());
  if (grant.bytes > 0) co_return grant;
  auto wait = io::wait_for<Grant>([&](Completion completion) { return attach(grant.waiter, std::move(completion)); });
  co_return co_await wait;
}

Pacer::Grant Pacer::request(const PacedBody& body, std::uint64_t wanted, io::Executor& executor) {
  const MutexLock lock(mutex_);
  const Grant grant = schedule_.request(body, wanted, clock_.monotonic());
  if (grant.bytes > 0) return grant;
  waiters_.try_emplace(grant.waiter);
  keep_timer_running(executor);
  return grant;
}

io::Work Pacer::attach(PacingSchedule::WaiterId id, Completion completion) {
  const MutexLock lock(mutex_);
  Waiter& waiter = waiters_.at(id);
  waiter.completion = std::move(completion);
  if (const auto early = waiter.grant) complete(*early);
  hand_out_tokens();
  return [this, id] {
    const MutexLock again(mutex_);
    schedule_.remove(id);
    if (waiters_.contains(id)) complete({.waiter = id});
  };
}

void Pacer::complete(const Grant& grant) {
  Waiter& waiter = waiters_.at(grant.waiter);
  waiter.grant = grant;
  if (!waiter.completion) return;
  waiter.completion->complete(grant);
  waiters_.erase(grant.waiter);
}

void Pacer::hand_out_tokens() {
  const io::MonotonicTime now = clock_.monotonic();
  while (const auto grant = schedule_.next(now)) complete(*grant);
}

void Pacer::keep_timer_running(io::Executor& executor) {
  if (!schedule_.has_waiters() || std::exchange(timer_runs_, true)) return;
  executor.start_timer(pacing_interval, [this, &executor] {
    const MutexLock lock(mutex_);
    timer_runs_ = false;
    hand_out_tokens();
    keep_timer_running(executor);
  });
}

void Pacer::give_back(const PacedBody& body, std::uint64_t bytes) {
  const MutexLock lock(mutex_);
  schedule_.give_back(body, bytes, clock_.monotonic());
  hand_out_tokens();
}

void Pacer::count(std::uint64_t bytes) {
  const MutexLock lock(mutex_);
  schedule_.count(bytes);
}

std::uint64_t Pacer::max_grant() const {
  const MutexLock lock(mutex_);
  return schedule_.max_grant();
}

}  // namespace hansa::http
