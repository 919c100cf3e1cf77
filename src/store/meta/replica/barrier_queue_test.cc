// Tests that each barrier waiter is resumed once, in order, on its own executor.
#include "store/meta/replica/barrier_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "base/io/asio/event_loops.h"
#include "base/io/scope.h"
#include "base/io/wait.h"
#include "sim/ports/world.h"

namespace hansa::meta::barrier_queue_test {
namespace {

using namespace std::chrono_literals;

class BarrierQueueTest : public testing::Test {
 protected:
  io::Task<void> waiter(std::string name, io::Duration deadline = 3s) {
    const auto answer = co_await queue.wait(io::MonotonicTime(world.now() + deadline));
    seen +=
        name + ":" + (answer ? std::to_string(answer->revision) : std::string(to_string(answer.error().code))) + " ";
  }
  void settle() {
    // Waiters have no timers, so only posted work remains.
    world.run_until_idle();
  }

  sim::World world{{.seed = 7}};
  sim::SimExecutor one{world, "one"};
  sim::SimExecutor two{world, "two"};
  BarrierQueue queue;
  std::string seen;
};

TEST_F(BarrierQueueTest, AnswersOnlyTheGivenTicketRange) {
  io::TaskScope scope(one);
  for (const auto* name : {"a", "b", "c", "d"}) scope.spawn("waiter", waiter(name));
  settle();
  EXPECT_EQ(queue.newest(), 4U);
  queue.answer(2, 3, BarrierResult{.revision = 7});
  EXPECT_EQ(seen, "") << "waiters must not resume inside answer()";
  settle();
  EXPECT_EQ(seen, "b:7 c:7 ");
  EXPECT_EQ(queue.size(), 2U);
  queue.answer(0, 4, make_error(ErrorCode::unavailable, "away"));
  queue.answer(0, 4, BarrierResult{.revision = 8});
  settle();
  EXPECT_EQ(seen, "b:7 c:7 a:unavailable d:unavailable ");
}

TEST_F(BarrierQueueTest, HundredsOnTwoExecutorsAreAllAnsweredOnce) {
  io::TaskScope here(one);
  io::TaskScope there(two);
  constexpr int each = 200;
  for (int i = 0; i < each; ++i) {
    here.spawn("waiter", waiter("x"));
    there.spawn("waiter", waiter("y"));
  }
  settle();
  queue.answer(0, queue.newest(), BarrierResult{.revision = 1});
  settle();
  EXPECT_EQ(here.running() + there.running(), 0U);
  EXPECT_EQ(std::ranges::count(seen, 'x'), each);
  EXPECT_EQ(std::ranges::count(seen, 'y'), each);
}

TEST_F(BarrierQueueTest, ACancelledWaiterLeavesAtOnceAndAnAnsweredOneKeepsItsAnswer) {
  io::TaskScope leaves(one);
  io::TaskScope stays(one);
  leaves.spawn("waiter", waiter("leaves"));
  stays.spawn("waiter", waiter("answered"));
  settle();
  leaves.cancel();
  queue.answer(2, 2, BarrierResult{.revision = 5});
  stays.cancel();  // Too late to have an effect.
  EXPECT_EQ(queue.size(), 0U);
  settle();
  EXPECT_EQ(seen, "leaves:cancelled answered:5 ");
  stays.spawn("waiter", waiter("later"));  // The scope is already cancelled.
  settle();
  EXPECT_EQ(seen, "leaves:cancelled answered:5 later:cancelled ");
}

TEST_F(BarrierQueueTest, ExpiresOnlyWaitersPastTheirDeadline) {
  io::TaskScope scope(one);
  scope.spawn("waiter", waiter("early", 1s));
  scope.spawn("waiter", waiter("late", 2s));
  settle();
  queue.expire(io::MonotonicTime(1s), make_error(ErrorCode::timeout, "too late"));
  settle();
  EXPECT_EQ(seen, "early:timeout ");
  queue.end(make_error(ErrorCode::unavailable, "stopping"));
  settle();
  EXPECT_EQ(seen, "early:timeout late:unavailable ");
}

TEST_F(BarrierQueueTest, WaitAfterEndIsAnsweredImmediately) {
  io::TaskScope scope(one);
  queue.end(make_error(ErrorCode::unavailable, "stopping"));
  scope.spawn("waiter", waiter("a"));
  settle();
  EXPECT_EQ(seen, "a:unavailable ");
}

TEST_F(BarrierQueueTest, ExistingWaiterDoesNotTriggerWake) {
  io::TaskScope scope(one);
  scope.spawn("waiter", waiter("a"));
  settle();
  int woken = 0;
  queue.when_after(1, [&woken] { ++woken; });
  EXPECT_EQ(woken, 0);
  scope.spawn("waiter", waiter("b"));
  settle();
  EXPECT_EQ(woken, 1);
  queue.answer(0, 2, BarrierResult{.revision = 1});
  settle();
}

TEST_F(BarrierQueueTest, WakesWhenTheGivenTicketIsExceeded) {
  io::TaskScope scope(one);
  int woken = 0;
  queue.when_after(2, [&woken] { ++woken; });
  scope.spawn("waiter", waiter("a"));
  scope.spawn("waiter", waiter("b"));
  settle();
  EXPECT_EQ(woken, 0);
  scope.spawn("waiter", waiter("c"));
  settle();
  EXPECT_EQ(woken, 1);
  queue.answer(0, 3, BarrierResult{.revision = 1});
  settle();
}

TEST_F(BarrierQueueTest, WakesOnlyOnce) {
  io::TaskScope scope(one);
  int woken = 0;
  queue.when_after(0, [&woken] { ++woken; });
  EXPECT_EQ(woken, 0);
  scope.spawn("waiter", waiter("a"));
  scope.spawn("waiter", waiter("b"));
  settle();
  EXPECT_EQ(woken, 1);
  queue.when_after(1, [&woken] { ++woken; });
  EXPECT_EQ(woken, 2) << "the second waiter is still queued, so the callback runs immediately";
  queue.answer(0, 2, BarrierResult{.revision = 1});
  settle();
  queue.when_after(2, [&woken] { ++woken; });
  queue.cancel_wake();
  scope.spawn("waiter", waiter("c"));
  settle();
  EXPECT_EQ(woken, 2);
  queue.answer(0, 3, BarrierResult{.revision = 1});
  settle();
}

// For the thread sanitizer: two real event loops wait while a third thread answers and expires the waiters.
TEST(BarrierQueueThreads, EveryWaitOfTwoLoopsEndsWhileAThirdThreadAnswersAndExpires) {
  constexpr int waits = 2000;
  io::asio::EventLoops loops(2);
  BarrierQueue queue;
  std::atomic<int> done = 0;
  std::atomic<int> ended = 0;
  auto many = [](BarrierQueue* target, std::atomic<int>* count, std::atomic<int>* finished) -> io::Task<void> {
    for (int i = 0; i < waits; ++i) {
      const auto answer = co_await target->wait(io::MonotonicTime(io::Duration(i)));
      if (answer) ++*count;
    }
    ++*finished;
  };
  std::vector<std::thread> threads;
  for (std::size_t i = 0; i < loops.size(); ++i) {
    threads.emplace_back([&, i] { io::asio::run_and_wait(loops.executor(i), many(&queue, &done, &ended)); });
  }
  for (int i = 0; ended < 2; ++i) {
    queue.answer(0, queue.newest(), BarrierResult{.revision = 1});
    if (i % 16 == 0) queue.expire(io::MonotonicTime(io::Duration(waits)), make_error(ErrorCode::timeout, "late"));
    std::this_thread::yield();
  }
  for (auto& thread : threads) thread.join();
  loops.stop();
  EXPECT_GT(done, 0);
  EXPECT_EQ(queue.size(), 0U);
}

}  // namespace
}  // namespace hansa::meta::barrier_queue_test
