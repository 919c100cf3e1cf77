#include "base/io/semaphore.h"

#include <gtest/gtest.h>

#include <vector>

#include "base/io/stall_timeout.h"
#include "sim/ports/world.h"

namespace hansa::io::semaphore_test {
namespace {

class SemaphoreTest : public ::testing::Test {
 protected:
  // Holds a permit for `span` and records the outcome.
  Task<void> work(int id, Duration span, Duration timeout) {
    auto permit = co_await semaphore.take(timeout);
    if (!permit) {
      refused.emplace_back(id, permit.error().code);
      co_return;
    }
    max_running = std::max(max_running, ++running);
    order.push_back(id);
    auto slept = co_await sleep_for(span);
    --running;
  }

  // Holds a permit for `minutes`, and notes progress every ten seconds if `advances` is set.
  Task<void> work_in_turn(int id, int minutes, bool advances) {
    const auto permit = co_await semaphore.take_in_turn();
    if (!permit) refused.emplace_back(id, permit.error().code);
    if (!permit) co_return;
    max_running = std::max(max_running, ++running);
    for (int step = 0; step < minutes * 6; ++step) {
      if (!co_await sleep_for(10s)) break;
      if (advances) permit->note_progress();
    }
    --running;
  }
  void run_in_turn(std::size_t count, int minutes, bool advances) {
    TaskScope scope(executor);
    for (std::size_t i = 0; i < count; ++i) scope.spawn("work", work_in_turn(static_cast<int>(i), minutes, advances));
    world.run_for(30min);
    sim::run(world, executor, scope.join());
  }

  sim::World world{{.seed = 5}};
  sim::SimExecutor executor{world, "n"};
  Semaphore semaphore{"tests", 2};
  std::vector<int> order;
  std::vector<std::pair<int, ErrorCode>> refused;
  int running = 0;
  int max_running = 0;
};

TEST_F(SemaphoreTest, LimitsConcurrencyAndServesWaitersInOrder) {
  TaskScope scope(executor);
  for (int i = 0; i < 6; ++i) scope.spawn("work", work(i, std::chrono::seconds(1), std::chrono::minutes(1)));
  sim::run(world, executor, scope.join());
  EXPECT_EQ(max_running, 2);
  EXPECT_EQ(order, (std::vector<int>{0, 1, 2, 3, 4, 5}));
}

TEST_F(SemaphoreTest, WaiterInTurnWaitsAsLongAsTheQueueMoves) {
  run_in_turn(30, 1, false);
  run_in_turn(20, 10, true);
  EXPECT_TRUE(refused.empty());
}

TEST_F(SemaphoreTest, LongWaitsAddPermitsUpToALimitUntilTheQueueHasEnded) {
  run_in_turn(40, 1, true);
  EXPECT_EQ(std::exchange(max_running, 0), 2 * static_cast<int>(max_permit_factor));
  run_in_turn(4, 1, false);
  EXPECT_EQ(max_running, 2);
}

TEST_F(SemaphoreTest, WaiterInTurnFailsIfTheQueueIsStuck) {
  run_in_turn(3, 10, false);
  EXPECT_EQ(refused, (std::vector<std::pair<int, ErrorCode>>{{2, ErrorCode::too_many}}));
}

TEST_F(SemaphoreTest, WaiterInTurnFailsAtOnceIfTheQueueIsFull) {
  TaskScope scope(executor);
  for (std::size_t i = 0; i < 2 + max_queue_length + 1; ++i) scope.spawn("work", work_in_turn(0, 10, true));
  world.run_for(1ms);
  EXPECT_EQ(refused, (std::vector<std::pair<int, ErrorCode>>{{0, ErrorCode::too_many}}));
  sim::run(world, executor, scope.close());
}

TEST_F(SemaphoreTest, WaiterFailsAfterTimeout) {
  TaskScope scope(executor);
  for (int i = 0; i < 2; ++i) scope.spawn("work", work(i, std::chrono::seconds(5), std::chrono::seconds(1)));
  scope.spawn("late", work(2, std::chrono::seconds(5), std::chrono::seconds(1)));
  sim::run(world, executor, scope.join());
  EXPECT_EQ(refused, (std::vector<std::pair<int, ErrorCode>>{{2, ErrorCode::too_many}}));
}

// A permit that is granted while its waiter is being cancelled must not leak, in either order of events.
TEST_F(SemaphoreTest, CancelledWaitersLeakNoPermit) {
  for (int step = 0; step < 40; ++step) {
    TaskScope first(executor);
    TaskScope second(executor);
    for (int i = 0; i < 2; ++i) first.spawn("work", work(i, std::chrono::milliseconds(10), std::chrono::minutes(1)));
    for (int i = 2; i < 6; ++i) second.spawn("wait", work(i, std::chrono::milliseconds(3), std::chrono::minutes(1)));
    world.run_for(std::chrono::milliseconds(step / 2));
    sim::run(world, executor, second.close());
    sim::run(world, executor, first.join());
    max_running = 0;
    TaskScope all(executor);
    for (int i = 0; i < 2; ++i) all.spawn("work", work(i, std::chrono::seconds(1), std::chrono::milliseconds(1)));
    sim::run(world, executor, all.join());
    EXPECT_EQ(max_running, 2) << step;
  }
}

TEST_F(SemaphoreTest, StallTimeoutAllowsSlowTransferAndCancelsStalledOne) {
  std::uint64_t moved = 0;
  auto task = [&](int steps, Duration stop) -> Task<Result<int>> {
    for (int i = 0; i < steps; ++i) {
      HANSA_CO_RETURN_IF_ERROR(co_await sleep_for(std::chrono::milliseconds(900)));
      ++moved;
    }
    HANSA_CO_RETURN_IF_ERROR(co_await sleep_for(stop));
    co_return 1;
  };
  const auto limited = [&](int steps, Duration stop) {
    return sim::run(
        world, executor,
        with_stall_timeout([] { return Duration(std::chrono::seconds(1)); }, [&] { return moved; }, task(steps, stop)));
  };
  EXPECT_TRUE(limited(100, {}));
  EXPECT_EQ(limited(3, std::chrono::seconds(10)).error().code, ErrorCode::timeout);
}

}  // namespace
}  // namespace hansa::io::semaphore_test
