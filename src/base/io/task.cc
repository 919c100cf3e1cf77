#include "base/io/task.h"

namespace hansa::io::detail {

void PromiseBase::unhandled_exception() noexcept {
  exception = std::current_exception();
}
void PromiseBase::rethrow() const {
  std::rethrow_exception(exception);
}

TaskBase& TaskBase::operator=(TaskBase&& other) noexcept {
  TaskBase taken(std::move(other));
  std::swap(handle_, taken.handle_);
  promise_ = taken.promise_;
  return *this;
}

TaskBase::~TaskBase() {
  if (handle_) handle_.destroy();
}

}  // namespace hansa::io::detail
