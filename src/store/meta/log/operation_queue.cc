#include "store/meta/log/operation_queue.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace hansa::meta::log {

QueuedOperation::QueuedOperation(const Operation& operation, bool is_urgent)
    : bytes(encode_operation(operation)),
      urgent(is_urgent),
      must_retry(std::holds_alternative<op::ReleaseLease>(operation) ||
                 std::holds_alternative<op::RecordDeletion>(operation)) {
  const auto* commit = std::get_if<Commit>(&operation);
  if (commit == nullptr) return;
  for (const Put& put : commit->puts) {
    if (put.lease != 0) leases.push_back(put.lease);
  }
}

bool QueuedOperation::mark_sent() {
  if (done && done->is_done()) return false;
  Phase seen = Phase::queued;
  return phase_.compare_exchange_strong(seen, Phase::sent) || seen == Phase::sent;
}

void QueuedOperation::give_up(const Error& error) {
  Phase seen = Phase::queued;
  if (phase_.compare_exchange_strong(seen, Phase::withdrawn)) return finish(error);
  if (seen == Phase::sent) finish(CommitOutcome{.status = CommitStatus::unknown, .revision = 0});
}

void QueuedOperation::finish(Result<CommitOutcome> outcome) const {
  if (done) done->complete(std::move(outcome));
}

io::Task<Result<CommitOutcome>> OperationQueue::submit(Operation operation, io::Duration deadline) {
  io::TaskContext& context = co_await io::current_context();
  const auto queued = std::make_shared<QueuedOperation>(operation, true);
  operation = op::Renew{};  // Frees the values during the wait.
  const io::TimerId timer = context.executor().start_timer(deadline, [queued] {
    queued->give_up(make_error(ErrorCode::unavailable, "the metadata store is too slow; try again later"));
  });
  auto wait = io::wait_for<Result<CommitOutcome>>([&](QueuedOperation::Done done) -> io::Work {
    queued->done = std::move(done);
    if (const auto pushed = push(queued); !pushed) queued->give_up(pushed.error());
    return [&queued] { queued->give_up(make_error(ErrorCode::cancelled, "the commit was cancelled")); };
  });
  auto outcome = co_await wait;
  context.executor().cancel_timer(timer);
  co_return outcome;
}

void OperationQueue::post(const Operation& operation, bool urgent) {
  // This fails only after close(). The end of the node lease then releases everything.
  static_cast<void>(push(std::make_shared<QueuedOperation>(operation, urgent)).has_value());
}

Result<void> OperationQueue::push(std::shared_ptr<QueuedOperation> operation) {
  const MutexLock guard(mutex_);
  if (closed_) return stopping_error();
  if (operation->done && queue_.size() >= limit_) {
    return make_error(ErrorCode::too_many, "too many commits wait for the metadata store; try again");
  }
  if (operation->urgent) wakeup_.notify();
  queue_.push_back(std::move(operation));
  return {};
}

bool OperationQueue::has_urgent() const {
  const MutexLock guard(mutex_);
  return std::ranges::any_of(queue_, [](const auto& operation) { return operation->urgent; });
}

std::size_t OperationQueue::callers() const {
  const MutexLock guard(mutex_);
  return count_callers(queue_);
}

QueuedOperations OperationQueue::take_batch() {
  const MutexLock guard(mutex_);
  QueuedOperations batch;
  std::size_t bytes = 0;
  while (!queue_.empty()) {
    bytes += length_bytes + queue_.front()->bytes.size();
    if (bytes > max_batch_payload && !batch.empty()) break;
    batch.push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
  return batch;
}

void OperationQueue::put_back(const QueuedOperations& operations) {
  const MutexLock guard(mutex_);
  queue_.insert(queue_.begin(), operations.begin(), operations.end());
}

void OperationQueue::fail_waiting(const Error& error) {
  const MutexLock guard(mutex_);
  std::erase_if(queue_, [&error](const auto& operation) {
    if (!operation->must_retry) operation->give_up(error);
    return !operation->must_retry;
  });
}

void OperationQueue::close() {
  {
    const MutexLock guard(mutex_);
    closed_ = true;
  }
  fail_waiting(stopping_error());
}

}  // namespace hansa::meta::log
