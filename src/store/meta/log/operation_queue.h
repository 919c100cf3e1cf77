// OperationQueue holds the operations of this node until they go into a batch. Private to this module.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "store/meta/log/entry.h"
#include "store/meta/log/tasks.h"

namespace hansa::meta::log {

class QueuedOperation {
 public:
  using Done = io::Completion<Result<CommitOutcome>>;
  QueuedOperation(const Operation& operation, bool is_urgent);

  // Returns false if the caller has stopped waiting. Otherwise the operation may from now on take effect.
  bool mark_sent();
  // Ends the caller's wait, with `error` if the operation can never take effect, and else with CommitStatus::unknown.
  void give_up(const Error& error);
  void finish(Result<CommitOutcome> outcome) const;

  const std::string bytes;
  const bool urgent;            // An operation that is not urgent waits for the next batch.
  const bool must_retry;        // No caller would repeat it after a failure, and repeating it is harmless.
  std::vector<LeaseId> leases;  // The leases that a commit uses.
  std::optional<Done> done;     // Set before the operation is queued, if a caller waits.

 private:
  enum class Phase : std::uint8_t { queued, sent, withdrawn };
  std::atomic<Phase> phase_ = Phase::queued;
};

using QueuedOperations = std::vector<std::shared_ptr<QueuedOperation>>;

template <class Operations>
std::size_t count_callers(const Operations& operations) {
  const auto has_caller = [](const auto& operation) { return operation->done.has_value(); };
  return static_cast<std::size_t>(std::ranges::count_if(operations, has_caller));
}

class OperationQueue {
 public:
  // `wakeup` is notified of every urgent operation.
  OperationQueue(io::Wakeup& wakeup, std::size_t limit) : wakeup_(wakeup), limit_(limit) {}

  // Queues the operation and waits for its outcome, with the meaning that it has for MetadataStore::commit().
  io::Task<Result<CommitOutcome>> submit(Operation operation, io::Duration deadline);
  void post(const Operation& operation, bool urgent);  // Queues an operation for which no caller waits.

  bool has_urgent() const;
  std::size_t callers() const;    // The number of operations that were submitted and are not in a batch.
  QueuedOperations take_batch();  // Removes as many operations as fit a batch.
  void put_back(const QueuedOperations& operations);
  void fail_waiting(const Error& error);  // Removes all operations but those that must be retried.
  void close();                           // Also fails all later operations.

 private:
  Result<void> push(std::shared_ptr<QueuedOperation> operation);

  io::Wakeup& wakeup_;
  const std::size_t limit_;
  mutable Mutex mutex_;
  std::deque<std::shared_ptr<QueuedOperation>> queue_ HANSA_GUARDED_BY(mutex_);
  bool closed_ HANSA_GUARDED_BY(mutex_) = false;
};

}  // namespace hansa::meta::log
