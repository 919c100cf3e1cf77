// TaskContext holds the state that a tree of tasks shares: the executor and the cancellation flag.
//
// A tree waits for at most one operation at a time, called its leaf. cancel() sets the flag and interrupts the leaf,
// which completes early with ErrorCode::cancelled. Later waits fail the same way immediately. Work that cannot be
// interrupted, such as a blocking call, finishes first. Contexts nest. For example, with_deadline() runs its task in a
// child context.
//
// Thread safety: use only on the executor's thread.
#pragma once

#include "base/assert.h"

namespace hansa::io {

class Executor;

// A pending operation that can be cancelled.
class Waiting {
 public:
  virtual void cancel_wait() = 0;

 protected:
  ~Waiting() = default;
};

class TaskContext final : private Waiting {
 public:
  explicit TaskContext(Executor& executor, TaskContext* parent = nullptr) : executor_(executor), parent_(parent) {
    if (parent_ != nullptr) {
      cancelled_ = parent_->cancelled_;
      parent_->begin_wait(*this);
    }
  }
  ~TaskContext() {
    if (parent_ != nullptr) parent_->end_wait();
  }
  TaskContext(const TaskContext&) = delete;
  TaskContext& operator=(const TaskContext&) = delete;

  Executor& executor() const { return executor_; }
  bool cancelled() const { return cancelled_; }

  void cancel() {
    cancelled_ = true;
    if (leaf_ != nullptr) leaf_->cancel_wait();
  }

  // Registers the operation that the tree waits for. Awaitables call this, and end_wait() when the operation ends.
  void begin_wait(Waiting& leaf) {
    HANSA_ASSERT(leaf_ == nullptr, "a task tree waits for only one operation at a time");
    leaf_ = &leaf;
  }
  void end_wait() { leaf_ = nullptr; }

 private:
  void cancel_wait() override { cancel(); }

  Executor& executor_;
  TaskContext* parent_;
  Waiting* leaf_ = nullptr;
  bool cancelled_ = false;
};

}  // namespace hansa::io
