#include "base/io/batcher.h"

#include <gtest/gtest.h>

#include <map>
#include <span>
#include <vector>

#include "base/io/scope.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::io::batcher_test {
namespace {

class BatcherTest : public ::testing::Test {
 protected:
  using Batches = std::vector<std::vector<int>>;
  static constexpr std::size_t max_items = 4;

  // Answers each item with its negative.
  Task<Result<std::vector<int>>> send(std::vector<int> batch) {
    batches.push_back(batch);
    HANSA_CO_RETURN_IF_ERROR(co_await sleep_for(request_time));
    for (int& item : batch) item = -item;
    co_return batch;
  }
  // Submits `item` after `delay`, and then repeats it after pauses of 2 ms.
  Task<void> call(int item, Duration delay = {}, int times = 1) {
    for (int i = 0; i < times; ++i) {
      const Duration pause = i == 0 ? delay : 2ms;
      if (!co_await sleep_for(pause)) co_return;
      auto outcome = co_await batcher.submit(item);
      outcomes.insert_or_assign(item, std::move(outcome));
    }
  }
  // Returns how much longer than its requests a client takes that submits `times` items.
  Duration delay_of_lone_client(int times) {
    const auto began = clock.monotonic();
    sim::run(world, executor, call(9, {}, times));
    return clock.monotonic() - began - times * request_time - (times - 1) * 2ms;
  }
  void join() { sim::run(world, executor, scope.join()); }

  sim::World world{{.seed = 5}};
  sim::SimExecutor executor{world, "n"};
  sim::SimClock clock{world, "n"};
  TaskScope scope{executor};
  Duration request_time = 10ms;
  Batches batches;
  std::map<int, Result<int>> outcomes;
  Batcher<int, int> batcher{clock, [](std::span<const int> batch, int) { return batch.size() < max_items; },
                            [this](std::vector<int> batch) { return send(std::move(batch)); }};
};

TEST_F(BatcherTest, LoneCallerDoesNotWait) {
  EXPECT_LT(delay_of_lone_client(5), 5ms);
}

TEST_F(BatcherTest, CallersThatArriveDuringRequestShareTheNextOnesAndGetTheirOwnOutcomes) {
  for (int item = 1; item <= 7; ++item) scope.spawn("call", call(item, item * 1ms));
  join();
  EXPECT_EQ(batches, (Batches{{1}, {2, 3, 4, 5}, {6, 7}}));
  for (int item = 1; item <= 7; ++item) EXPECT_EQ(outcomes.at(item).value(), -item);
}

TEST_F(BatcherTest, ReturningCallersEndUpInOneBatch) {
  for (int item = 1; item <= 4; ++item) scope.spawn("call", call(item, item * 2ms, 20));
  join();
  EXPECT_LE(batches.size(), 22U);
}

TEST_F(BatcherTest, CallerThatRemainsAloneWaitsOnlyOnce) {
  for (int item = 1; item <= 4; ++item) scope.spawn("call", call(item, {}, 5));
  join();
  EXPECT_LT(delay_of_lone_client(5), 2 * request_time + 5ms);
}

TEST_F(BatcherTest, HangingRequestDoesNotHoldUpLaterOnes) {
  request_time = 1h;
  scope.spawn("call", call(1));
  scope.spawn("call", call(2, 1ms));
  world.run_for(max_batch_wait + 10ms);
  EXPECT_EQ(batches, (Batches{{1}, {2}}));
  join();
}

TEST_F(BatcherTest, CancelledCallerDoesNotAffectTheFirstOfItsBatch) {
  TaskScope leaving(executor);
  scope.spawn("call", call(1));
  scope.spawn("call", call(2, 1ms));
  leaving.spawn("call", call(3, 2ms));
  world.run_for(5ms);
  sim::run(world, executor, leaving.close());
  EXPECT_EQ(outcomes.at(3).error().code, ErrorCode::cancelled);
  join();
  EXPECT_EQ(outcomes.at(2).value(), -2);
}

TEST_F(BatcherTest, CancelledFirstCallerFailsOnlyItsBatch) {
  TaskScope leaving(executor);
  scope.spawn("call", call(1));
  leaving.spawn("call", call(2, 1ms));
  scope.spawn("call", call(3, 2ms));
  scope.spawn("call", call(4, 7ms));
  world.run_for(5ms);
  sim::run(world, executor, leaving.close());
  join();
  EXPECT_EQ(outcomes.at(3).error().code, ErrorCode::cancelled);
  EXPECT_EQ(outcomes.at(1).value(), -1);
  EXPECT_EQ(outcomes.at(4).value(), -4);
}

}  // namespace
}  // namespace hansa::io::batcher_test
