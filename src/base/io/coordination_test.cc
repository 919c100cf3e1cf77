// Tests every.h, wakeup.h, single_flight.h and refreshed_value.h.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/io/every.h"
#include "base/io/refreshed_value.h"
#include "base/io/single_flight.h"
#include "base/io/wakeup.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::io::coordination_test {
namespace {

class Coordination : public ::testing::Test {
 protected:
  using Outcomes = std::vector<std::string>;
  void TearDown() override { sim::run(world, executor, scope.close()); }

  template <class T>
  Task<void> note(Task<Result<T>> task) {
    const Result<T> result = co_await std::move(task);
    outcomes.push_back(result ? std::to_string(*result) : std::string(to_string(result.error().code)));
  }
  // Takes a second, and returns the number of the call.
  Task<Result<int>> slow_call() {
    const int number = ++calls;
    HANSA_CO_RETURN_IF_ERROR(co_await sleep_for(1s));
    co_return number;
  }

  sim::World world{{.seed = 5}};
  sim::SimExecutor executor{world, "n"};
  TaskScope scope{executor};
  TaskScope leaving{executor};
  SingleFlight<int, int> flights;
  const SingleFlight<int, int>::Call call = [this] { return slow_call(); };
  int calls = 0;
  Outcomes outcomes;
};

TEST_F(Coordination, EveryRunsItsFirstStepAtOnceOnlyOnRequest) {
  int early = 0;
  scope.spawn("late", every(10s, [this] { ++calls; }));
  scope.spawn("early", every(now_and_after(10s), [&early] { ++early; }));
  world.run_for(25s);
  EXPECT_EQ(calls, 2);
  EXPECT_EQ(early, 3);
}

TEST_F(Coordination, EveryLogsFailuresButNoCancellationsAndContinues) {
  struct CountingLog final : Logger {
    bool enabled(LogLevel) const override { return true; }
    void write(LogLevel, std::string_view, LogFields, const std::source_location&) override { ++lines; }
    int lines = 0;
  } log;
  const auto step = [this]() -> Task<Result<void>> {
    co_return make_error(++calls == 1 ? ErrorCode::io : ErrorCode::cancelled, "no");
  };
  scope.spawn("steps", every(10s, step, {log, LogLevel::warn, "failed", 1s}));
  world.run_for(25s);  // The steps run after 10, 11 and 21 s.
  EXPECT_EQ(calls, 3);
  EXPECT_EQ(log.lines, 1);
}

TEST_F(Coordination, ConditionWakesOnlyTheReadyAndEndsOnTimeoutOrCancellation) {
  Mutex mutex;
  Condition changed(mutex, "tests");
  scope.spawn("ready", note(changed.wait([this] { return calls >= 1; }, 10s)));
  scope.spawn("late", note(changed.wait([this] { return calls >= 2; }, 10s)));
  leaving.spawn("cancelled", note(changed.wait([] { return false; }, std::nullopt)));
  world.run_for(1s);
  {
    const MutexLock guard(mutex);
    calls = 1;
    changed.notify();
  }
  world.run_for(1min);
  sim::run(world, executor, leaving.close());
  EXPECT_EQ(outcomes, (Outcomes{"1", "0", "cancelled"}));
}

TEST_F(Coordination, WakeupRemembersOneNotification) {
  Wakeup wakeup;
  wakeup.notify();
  wakeup.notify();
  const auto began = world.now();
  EXPECT_TRUE(sim::run(world, executor, wakeup.wait(10s)));
  EXPECT_LT(world.now() - began, 1s);
  EXPECT_TRUE(sim::run(world, executor, wakeup.wait(10s)));
  EXPECT_GE(world.now() - began, 10s);
}

TEST_F(Coordination, SingleFlightSharesACallAmongTheAdmittedCallers) {
  const auto two = [](std::size_t callers) {
    return callers < 2 ? Result<void>() : Result<void>(make_error(ErrorCode::too_many, "no"));
  };
  for (int i = 0; i < 3; ++i) scope.spawn("caller", note(flights.run(7, call, two)));
  world.run_for(5s);
  scope.spawn("later", note(flights.run(7, call, two)));
  world.run_for(5s);
  EXPECT_EQ(outcomes, (Outcomes{"too_many", "1", "1", "2"}));
}

TEST_F(Coordination, SingleFlightStartsOverWhenItsFirstCallerIsCancelled) {
  leaving.spawn("first", note(flights.run(7, call)));
  for (int i = 0; i < 2; ++i) scope.spawn("waiter", note(flights.run(7, call)));
  world.run_for(100ms);
  sim::run(world, executor, leaving.close());
  world.run_for(5s);
  EXPECT_EQ(outcomes, (Outcomes{"cancelled", "2", "2"}));
}

TEST_F(Coordination, SingleFlightContinuesASpawnedCall) {
  const auto own = [](std::function<Task<void>()> task) -> Task<void> { co_await task(); };
  const auto spawn = [&](std::function<Task<void>()> task) { scope.spawn("call", own(std::move(task))); };
  leaving.spawn("first", note(flights.run(7, call, nullptr, spawn)));
  scope.spawn("waiter", note(flights.run(7, call, nullptr, spawn)));
  world.run_for(100ms);
  sim::run(world, executor, leaving.close());
  world.run_for(5s);
  EXPECT_EQ(outcomes, (Outcomes{"cancelled", "1"}));
}

TEST_F(Coordination, RefreshedValueOutlastsFailuresUntilItExpires) {
  sim::SimClock clock(world, "n");
  const auto fetch = [this]() -> Task<Result<Fetched<int>>> {
    if (++calls > 1) co_return make_error(ErrorCode::io, "no");
    co_return Fetched<int>{.value = 1, .fresh_for = 1min, .valid_for = 1h};
  };
  std::vector<bool> masked;
  RefreshedValue<int> value(clock, {"tests", 9s, 1s, 2s, 2s, 15s}, fetch,
                            [&masked](const Error&, bool valid) { masked.push_back(valid); });
  for (const Duration pause : {Duration(0s), Duration(30s), Duration(1min), Duration(10s)}) {
    world.run_for(pause);
    EXPECT_EQ(*sim::run(world, executor, value.get()).value(), 1);
  }
  EXPECT_EQ(calls, 2);
  world.run_for(1h);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(sim::run(world, executor, value.get()).error().code, ErrorCode::io);
  EXPECT_EQ(masked, (std::vector<bool>{true, false}));
}

}  // namespace
}  // namespace hansa::io::coordination_test
