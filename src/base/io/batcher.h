// Batcher lets concurrent callers share one request to a server, as a group commit does.
//
// The first caller of a batch waits for others, sends the batch and hands out the outcomes, so there is no background
// task. It waits while an earlier batch is in progress, and until the batch has as many items as there were concurrent
// callers recently, because those callers usually return with their next item. A caller that has the batcher to itself
// therefore does not wait. The wait is limited, so a request that hangs does not hold up later ones.
//
// Thread safety: may be used from any executor. The batcher must outlive its calls.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/io/wait.h"
#include "base/mutex.h"
#include "base/result.h"

namespace hansa::io {

// A caller waits for at most this multiple of the duration of the previous request, and at most max_batch_wait.
inline constexpr int batch_wait_factor = 2;
inline constexpr Duration max_batch_wait = std::chrono::milliseconds(50);
// A batch waits for as many callers as were concurrent during this many recent batches. After a pause of
// pause_that_ends_batching, the batcher forgets those callers.
inline constexpr std::size_t remembered_batches = 8;
inline constexpr Duration pause_that_ends_batching = std::chrono::milliseconds(200);

template <class Item, class Outcome>
class Batcher {
 public:
  // Returns true if `item` may join `batch`, which is not empty. Otherwise the batch is sent at once, and the item
  // begins the next one. It must limit the size of a batch. It runs under a lock.
  using Fits = std::function<bool(std::span<const Item> batch, const Item& item)>;
  // Returns one outcome per item, in order, or an error for all. It runs in the task of the batch's first caller.
  using Send = std::function<Task<Result<std::vector<Outcome>>>(std::vector<Item> batch)>;

  // With a `fixed_wait`, every batch waits for that time or until it is full. That suits background work, whose items
  // come in bursts that no earlier batch predicts.
  Batcher(Clock& clock, Fits fits, Send send, std::optional<Duration> fixed_wait = std::nullopt)
      : clock_(clock), fits_(std::move(fits)), send_(std::move(send)), fixed_wait_(fixed_wait) {}

  // Returns the outcome of `item`. Fails with ErrorCode::cancelled if this caller or the first caller of its batch is
  // cancelled. The item may have been sent, or may still be.
  Task<Result<Outcome>> submit(Item item) {
    const auto batch = std::make_shared<Batch>();
    batch->executor = &(co_await current_context()).executor();
    // The result is empty if this caller is the first of `batch` and must send it now.
    auto wait = wait_for<Wakeup>([&](Completion<Wakeup> caller) -> Work {
      const bool first = add(std::move(item), caller, batch);
      const Wakeup cancelled =
          first ? Wakeup() : make_error(ErrorCode::cancelled, "the wait for a batch was cancelled");
      return [caller, cancelled] { caller.complete(cancelled); };
    });
    Wakeup outcome = co_await wait;
    if (outcome) co_return *std::move(outcome);
    co_return co_await send(batch);
  }

 private:
  using Wakeup = std::optional<Result<Outcome>>;
  struct Batch {
    Executor* executor = nullptr;  // Of the first caller.
    std::optional<TimerId> timer;  // Ends the wait of the first caller.
    std::vector<Item> items;
    std::vector<Completion<Wakeup>> callers;  // One per item.
  };

  // Adds the item to the open batch, or opens `own` with it and returns true.
  bool add(Item item, const Completion<Wakeup>& caller, const std::shared_ptr<Batch>& own) {
    const MutexLock guard(mutex_);
    if (open_ && !fits_(open_->items, item)) close_open_batch();
    const bool first = !open_;
    if (first) open_ = own;
    open_->items.push_back(std::move(item));
    open_->callers.push_back(caller);
    ++callers_;
    if (clock_.monotonic() - ended_ > pause_that_ends_batching) recent_callers_ = {1};
    close_if_complete();
    if (open_ == own) {
      const Duration limit = fixed_wait_.value_or(std::min(max_batch_wait, batch_wait_factor * duration_));
      own->timer = own->executor->start_timer(limit, [caller] { caller.complete(std::nullopt); });
    }
    return first;
  }

  void close_if_complete() HANSA_REQUIRES(mutex_) {
    if (fixed_wait_) return;
    if (open_ && in_progress_ == 0 && open_->items.size() >= std::ranges::max(recent_callers_)) close_open_batch();
  }

  // Ends the growth of the open batch and wakes its first caller.
  void close_open_batch() HANSA_REQUIRES(mutex_) {
    ++in_progress_;
    std::exchange(open_, nullptr)->callers.front().complete(std::nullopt);
  }

  Task<Result<Outcome>> send(std::shared_ptr<Batch> batch) {
    if (batch->timer) batch->executor->cancel_timer(*batch->timer);
    {
      const MutexLock guard(mutex_);
      if (open_ == batch) close_open_batch();
    }
    const MonotonicTime began = clock_.monotonic();
    auto outcomes = co_await send_(std::move(batch->items));
    note_ended(batch->callers.size(), began);
    const auto outcome_of = [&outcomes](std::size_t index) -> Result<Outcome> {
      if (!outcomes) return outcomes.error();
      return std::move(outcomes->at(index));
    };
    for (std::size_t index = 1; index < batch->callers.size(); ++index)
      batch->callers[index].complete(outcome_of(index));
    co_return outcome_of(0);
  }

  void note_ended(std::size_t callers, MonotonicTime began) {
    const MutexLock guard(mutex_);
    ended_ = clock_.monotonic();
    duration_ = ended_ - began;
    if (callers_ == 1) recent_callers_.clear();  // The others have left, and the next caller need not wait for them.
    recent_callers_.push_back(callers_);
    if (recent_callers_.size() > remembered_batches) recent_callers_.pop_front();
    callers_ -= callers;
    --in_progress_;
    close_if_complete();
  }

  Clock& clock_;
  const Fits fits_;
  const Send send_;
  const std::optional<Duration> fixed_wait_;
  Mutex mutex_;
  std::shared_ptr<Batch> open_ HANSA_GUARDED_BY(mutex_);  // The batch that new items join, or null.
  std::size_t in_progress_ HANSA_GUARDED_BY(mutex_) = 0;  // Closed batches that have not ended.
  std::size_t callers_ HANSA_GUARDED_BY(mutex_) = 0;      // The callers of the open batch and of those in progress.
  // The values of callers_ at the ends of the latest batches. It is never empty.
  std::deque<std::size_t> recent_callers_ HANSA_GUARDED_BY(mutex_){1};
  // When the previous request ended, and how long it took.
  MonotonicTime ended_ HANSA_GUARDED_BY(mutex_);
  Duration duration_ HANSA_GUARDED_BY(mutex_) = max_batch_wait;
};

}  // namespace hansa::io
