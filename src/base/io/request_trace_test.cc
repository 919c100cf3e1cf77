#include "base/io/request_trace.h"

#include <gtest/gtest.h>

#include "base/io/late_cancellation.h"
#include "base/io/scope.h"
#include "base/io/semaphore.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::io::request_trace_test {
namespace {

Task<Result<void>> wait_in(Phase phase, Task<Result<void>> first, Duration then = {}) {
  const InPhase in_phase(co_await current_context(), phase);
  HANSA_CO_RETURN_IF_ERROR(co_await std::move(first));
  co_return co_await sleep_for(then);
}

class Trace : public ::testing::Test {
 protected:
  Task<Result<void>> traced(Task<Result<void>> task) {
    const Traced of_request(co_await current_context(), &trace);
    co_return co_await std::move(task);
  }
  void run(Task<Result<void>> task) { EXPECT_TRUE(sim::run(world, executor, traced(std::move(task)))); }
  Duration waited(Phase phase) const { return std::chrono::round<std::chrono::seconds>(trace.waited(phase)); }

  sim::World world;
  sim::SimExecutor executor{world, "n"};
  sim::SimClock clock{world, "n"};
  RequestTrace trace{"id", clock};
};

TEST_F(Trace, InnerPhaseInterruptsTheOuterOneUnlessItIsGeneral) {
  run(wait_in(Phase::login, wait_in(Phase::barrier, sleep_for(3s)), 2s));
  run(wait_in(Phase::replica, wait_in(Phase::peer, sleep_for(5s))));
  run(wait_in(Phase::send, wait_in(Phase::peer, sleep_for(7s)), 1s));
  EXPECT_EQ(waited(Phase::login), 2s);
  EXPECT_EQ(waited(Phase::barrier), 3s);
  EXPECT_EQ(waited(Phase::replica), 5s);
  EXPECT_EQ(waited(Phase::peer), 7s);
  EXPECT_EQ(waited(Phase::send), 1s);
}

TEST_F(Trace, ReachesTasksWithAnotherCancellation) {
  run(with_deadline(1h, uncancelled(with_late_cancellation(1s, wait_in(Phase::commit, sleep_for(4s))))));
  EXPECT_EQ(waited(Phase::commit), 4s);
}

TEST_F(Trace, HelpersHaveTheIdButAddNoTime) {
  const auto helper = []() -> Task<void> {
    EXPECT_EQ((co_await current_context()).request_id(), "id");
    EXPECT_TRUE(co_await wait_in(Phase::bucket, sleep_for(2s)));
  };
  const auto request = [&]() -> Task<Result<void>> {
    TaskScope scope(co_await current_context());
    scope.spawn("helper", helper());
    co_await scope.join();
    co_return {};
  };
  run(wait_in(Phase::peer, request()));
  EXPECT_EQ(waited(Phase::peer), 2s);
  EXPECT_EQ(trace.waited(Phase::bucket), Duration());
}

TEST_F(Trace, OnlyATakenSemaphoreIsAQueue) {
  Semaphore semaphore("tests", 1);
  const auto take_twice = [&]() -> Task<Result<void>> {
    HANSA_CO_TRY(const auto permit, co_await semaphore.take(1s));
    EXPECT_EQ(trace.waited(Phase::queue), Duration());
    EXPECT_FALSE(co_await semaphore.take(6s));
    co_return {};
  };
  run(take_twice());
  EXPECT_EQ(waited(Phase::queue), 6s);
}

}  // namespace
}  // namespace hansa::io::request_trace_test
