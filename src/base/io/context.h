// TaskContext holds the state that a tree of tasks shares: the executor, the cancellation flag and the trace of
// the request for which the tasks work.
//
// A tree waits for at most one operation at a time, called its leaf. cancel() sets the flag and interrupts the leaf,
// which completes early with ErrorCode::cancelled. Later waits fail the same way immediately. Work that cannot be
// interrupted, such as a blocking call, finishes first. Contexts nest. For example, with_deadline() runs its task in a
// child context.
//
// Thread safety: use only on the executor's thread.
#pragma once

#include <optional>
#include <string_view>

#include "base/assert.h"
#include "base/io/request_trace.h"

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
      continue_request_of(*parent_);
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

  // Returns null if the tasks work for no request, or if the request does not wait for them.
  RequestTrace* trace() const { return trace_; }
  // Returns an empty string if the tasks work for no request.
  std::string_view request_id() const { return request_id_; }
  // Makes this context work for the same request as `other`, which must do nothing but wait for it.
  void continue_request_of(const TaskContext& other) {
    trace_ = other.trace_;
    request_id_ = other.request_id_;
  }
  // Sets only the ID, for tasks that run beside a request. `id` must outlive them.
  void set_request_id(std::string_view id) { request_id_ = id; }

  void cancel() {
    cancelled_ = true;
    if (leaf_ != nullptr) leaf_->cancel_wait();
  }

  // Registers the operation that the tree waits for. Awaitables call this, and end_wait() when the operation ends.
  void begin_wait(Waiting& leaf) {
    HANSA_ASSERT(leaf_ == nullptr, "a task tree waits for only one operation at a time");
    leaf_ = &leaf;
    if (trace_ != nullptr) trace_->note_suspension();
  }
  void end_wait() { leaf_ = nullptr; }

 private:
  friend class Traced;
  void cancel_wait() override { cancel(); }

  Executor& executor_;
  TaskContext* parent_;
  Waiting* leaf_ = nullptr;
  RequestTrace* trace_ = nullptr;
  std::string_view request_id_;
  bool cancelled_ = false;
};

// While it exists, the context works for the request of `trace`. A null trace, or one without a clock, has no effect.
class Traced {
 public:
  Traced(TaskContext& context, RequestTrace* trace)
      : context_(context), outer_(context.trace_), outer_id_(context.request_id_) {
    if (trace == nullptr || !trace->is_timed()) return;
    context.trace_ = trace;
    context.request_id_ = trace->id();
  }
  ~Traced() {
    context_.trace_ = outer_;
    context_.request_id_ = outer_id_;
  }
  Traced(const Traced&) = delete;
  Traced& operator=(const Traced&) = delete;

 private:
  TaskContext& context_;
  RequestTrace* const outer_;
  const std::string_view outer_id_;
};

// While it exists, the waits of the context count as `phase`. An inner phase interrupts an outer one, so a barrier
// during a login counts as a barrier. The general phases `peer` and `queue` interrupt only `send`, so a call that
// stores a replica counts as `replica`.
class InPhase {
 public:
  InPhase(const TaskContext& context, std::optional<Phase> phase) : trace_(phase ? context.trace() : nullptr) {
    if (trace_ == nullptr) return;
    outer_ = trace_->phase();
    const bool is_general = phase == Phase::peer || phase == Phase::queue;
    if (is_general && outer_ && outer_ != Phase::send) {
      trace_ = nullptr;
    } else {
      trace_->switch_to(phase);
    }
  }
  ~InPhase() {
    if (trace_ != nullptr) trace_->switch_to(outer_);
  }
  InPhase(const InPhase&) = delete;
  InPhase& operator=(const InPhase&) = delete;

 private:
  RequestTrace* trace_;
  std::optional<Phase> outer_;
};

}  // namespace hansa::io
