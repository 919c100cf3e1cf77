#include "base/io/semaphore.h"
#include "base/io/stall_timeout.h"

namespace hansa::io {

bool Semaphore::try_take() {
  const MutexLock guard(mutex_);
  if (free_ == 0) return false;
  --free_;
  return true;
}

bool Semaphore::is_queue_full() {
  const MutexLock guard(mutex_);
  if (waiting_.size() >= max_queue_length) std::erase_if(waiting_, [](const auto& waiter) { return waiter->settled; });
  return waiting_.size() >= max_queue_length;
}

// Gives a permit to the first waiter. Returns false if there is none.
bool Semaphore::wake_next() {
  while (!waiting_.empty()) {
    const auto next = std::move(waiting_.front());
    waiting_.pop_front();
    if (std::exchange(next->settled, true)) continue;
    next->completion.complete(true);
    return true;
  }
  return false;
}

void Semaphore::release() {
  progress_.fetch_add(1, std::memory_order_relaxed);
  const MutexLock guard(mutex_);
  if (wake_next()) return;
  if (added_ > 0) {
    --added_;
  } else {
    ++free_;
  }
}

void Semaphore::add_permit() {
  const MutexLock guard(mutex_);
  if (count_ + added_ < count_ * max_permit_factor && wake_next()) ++added_;
}

// Checks free_ again, because a permit may have been released since try_take().
Work Semaphore::queue(Completion<bool> completion) {
  auto waiter = std::make_shared<Waiter>(Waiter{.completion = std::move(completion)});
  const MutexLock guard(mutex_);
  if (free_ > 0) {
    --free_;
    waiter->settled = true;
    waiter->completion.complete(true);
    return nullptr;
  }
  waiting_.push_back(waiter);
  return [this, waiter] {
    const MutexLock lock(mutex_);
    if (!std::exchange(waiter->settled, true)) waiter->completion.complete(false);
  };
}

Task<Result<void>> Semaphore::wait() {
  const InPhase phase(co_await current_context(), Phase::queue);
  auto turn = wait_for<bool>([this](Completion<bool> completion) { return queue(std::move(completion)); });
  const bool acquired = co_await turn;
  if (!acquired) co_return make_error(ErrorCode::cancelled, "cancelled while waiting for a permit");
  co_return {};
}

Task<Result<Semaphore::Permit>> Semaphore::take(Duration timeout) {
  if (try_take()) co_return Permit(*this);
  co_return permit_after(co_await with_deadline(timeout, wait()), Subject::none);
}

Task<Result<Semaphore::Permit>> Semaphore::take_in_turn() {
  if (try_take()) co_return Permit(*this);
  if (is_queue_full()) co_return permit_after(make_error(ErrorCode::too_many, "the queue is full"), Subject::blob);
  Executor& executor = (co_await current_context()).executor();
  const TimerId overdue = executor.start_timer(max_silent_wait, [this, before = progress_.load()] {
    if (progress_ != before) add_permit();
  });
  auto turn = with_stall_timeout([] { return max_queue_standstill; }, [this] { return progress_.load(); }, wait());
  const auto waited = co_await std::move(turn);
  executor.cancel_timer(overdue);
  co_return permit_after(waited, Subject::blob);
}

Result<Semaphore::Permit> Semaphore::permit_after(const Result<void>& waited, Subject subject) {
  if (waited) return Permit(*this);
  if (waited.error().code == ErrorCode::cancelled) return waited.error();
  return make_error(ErrorCode::too_many, subject,
                    "too many concurrent operations: " + std::string(what_) + "; try again later");
}

Task<Result<PerClientSemaphore::Permit>> PerClientSemaphore::take(std::string client, Duration timeout) {
  std::shared_ptr<Semaphore> owner = semaphore_of(client);
  HANSA_CO_TRY(auto permit, co_await owner->take(timeout));
  co_return Permit{std::move(owner), std::move(permit)};
}

std::shared_ptr<Semaphore> PerClientSemaphore::semaphore_of(const std::string& client) {
  const MutexLock lock(mutex_);
  std::weak_ptr<Semaphore>& known = clients_[client];
  if (auto semaphore = known.lock()) return semaphore;
  const auto forget = [this, client](Semaphore* unused) {
    delete unused;
    const MutexLock again(mutex_);
    const auto found = clients_.find(client);
    if (found != clients_.end() && found->second.expired()) clients_.erase(found);
  };
  std::shared_ptr<Semaphore> semaphore(new Semaphore(what_, count_), forget);
  known = semaphore;
  return semaphore;
}

}  // namespace hansa::io
