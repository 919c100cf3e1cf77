#include "host/api/admin/first_loop.h"

#include <memory>

namespace hansa::api {
namespace {

// Only the thread of the scope uses it.
struct Launched {
  io::TaskContext* context = nullptr;  // Null before the task starts and after it has ended.
  bool cancelled = false;
};

io::Task<void> run_launched(std::shared_ptr<Launched> launched, io::Task<void> task) {
  launched->context = &co_await io::current_context();
  if (launched->cancelled) launched->context->cancel();
  co_await std::move(task);
  launched->context = nullptr;
}

}  // namespace

io::Work launch(io::TaskScope& scope, io::Task<void> task) {
  const auto launched = std::make_shared<Launched>();
  scope.executor().post([&scope, run = run_launched(launched, std::move(task))]() mutable {
    scope.spawn("admin request", std::move(run));
  });
  return [&executor = scope.executor(), launched] {
    executor.post([launched] {
      launched->cancelled = true;
      if (launched->context != nullptr) launched->context->cancel();
    });
  };
}

}  // namespace hansa::api
