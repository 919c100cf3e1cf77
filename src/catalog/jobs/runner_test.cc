#include "catalog/jobs/runner.h"

#include <gtest/gtest.h>

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "catalog/testing/fixture.h"
#include "catalog/testing/unreliable_store.h"
#include "sim/ports/problem_log.h"

namespace hansa::jobs::runner_test {
namespace {

using namespace std::chrono_literals;
using catalog::JobState;

class RunnerTest : public ::testing::Test {
 protected:
  static constexpr Job job = named("push-mirror");

  void TearDown() override { sim::run(fixture.world, fixture.executor, scope.close()); }

  void start(io::Duration period, const Work& work) {
    const Work counted = [this, work](Round& round) {
      ++rounds;
      return work(round);
    };
    const Schedule schedule{.job = job, .instance = "a", .period = period, .first = at_once, .failure = "failed"};
    fixture.executor.post([&] { scope.spawn("job", run(*catalog, log, schedule, counted)); });
    fixture.world.run_for(500ms);
  }
  Work needing_metadata() {
    return [this](Round&) -> io::Task<Result<void>> {
      HANSA_CO_RETURN_IF_ERROR(co_await catalog->barrier());
      co_return {};
    };
  }
  static Work failing_with(ErrorCode code) {
    return [code](Round&) -> io::Task<Result<void>> { co_return make_error(code, "broken"); };
  }
  static io::Task<Result<void>> lead_for_a_day(Round& round) {
    HANSA_CO_TRY(const auto leadership, co_await round.lead());
    if (!leadership) co_return {};
    co_return co_await io::sleep_for(24h);
  }
  catalog::JobStatus row(std::size_t index = 0) { return catalog->jobs().instances_of(job.name).at(index); }
  bool has_leader() { return fixture.now().mod_of("task/push-mirror/a").value() != 0; }
  Result<std::unique_ptr<meta::sqlite::ReadTransaction>> read_view() {
    if (view_fails_after_election && has_leader()) return make_error(ErrorCode::unavailable, "the view is loading");
    return fixture.store->read();
  }

  bool view_fails_after_election = false;
  catalog::testing::Fixture fixture;
  sim::ProblemLog log{fixture.clock};
  catalog::testing::UnreliableStore store{*fixture.store};
  std::unique_ptr<catalog::Catalog> catalog =
      catalog::Catalog::open(
          store, [this] { return read_view(); }, fixture.view, fixture.clock, fixture.random, fixture.log)
          .value();
  io::TaskScope scope{fixture.executor};
  unsigned rounds = 0;
};

TEST_F(RunnerTest, AJobBeginsOnlyOnceTheModeAllowsIt) {
  catalog->mode().set_fence("replaced");
  start(1h, needing_metadata());
  EXPECT_EQ(rounds, 0U);
  catalog->mode().set_fence("");
  fixture.world.run_for(1s);
  EXPECT_EQ(rounds, 1U);
}

TEST_F(RunnerTest, AFrequentJobIsAProblemOnlyAfterAMinuteOfFailuresAndUntilItSucceeds) {
  bool is_broken = true;
  start(1s, [&](Round&) -> io::Task<Result<void>> {
    if (is_broken) co_return make_error(ErrorCode::io, "a private reason");
    co_return {};
  });
  fixture.world.run_for(50s);
  EXPECT_TRUE(log.texts().empty());
  fixture.world.run_for(20s);
  EXPECT_EQ(log.texts(), std::vector<std::string>{"fails to run the job push-mirror/a; its log has the reason"});
  EXPECT_TRUE(catalog->jobs().successes().empty());
  is_broken = false;
  fixture.world.run_for(2s);
  EXPECT_TRUE(log.texts().empty());
  EXPECT_TRUE(catalog->jobs().successes().contains("push-mirror/a"));
}

TEST_F(RunnerTest, ADailyJobIsAProblemAfterOneFailureAndUntilItsModeEnds) {
  start(24h, failing_with(ErrorCode::corrupt));
  fixture.world.run_for(23h);
  EXPECT_EQ(log.texts().size(), 1U);
  catalog->mode().set_fence("replaced");
  fixture.world.run_for(2h);
  EXPECT_TRUE(log.texts().empty());
}

TEST_F(RunnerTest, AChangeOfTheModeEndsTheRoundAndTheLeadership) {
  start(1h, lead_for_a_day);
  ASSERT_TRUE(has_leader());
  catalog->mode().set_fence("replaced");
  fixture.world.run_for(1s);
  EXPECT_EQ(row().state, JobState::stopped);
  EXPECT_FALSE(row().last_result);
  EXPECT_FALSE(has_leader());
}

TEST_F(RunnerTest, OnlyOneRunnerLeads) {
  start(1h, lead_for_a_day);
  start(1h, lead_for_a_day);
  EXPECT_EQ(row(0).state, JobState::running);
  EXPECT_EQ(row(1).state, JobState::elsewhere);
}

// A record whose lease is renewed although no node leads would stop the job on all members.
TEST_F(RunnerTest, AnElectionThatFailsAfterItsCommitLeavesTheTaskFree) {
  view_fails_after_election = true;
  start(10s, lead_for_a_day);
  ASSERT_EQ(row().last_result.value().error, "the view is loading");
  EXPECT_FALSE(has_leader());
  view_fails_after_election = false;
  fixture.world.run_for(11s);
  EXPECT_EQ(row().state, JobState::running);
}

TEST_F(RunnerTest, ARoundIsRepeatedWhenAnOutageEnds) {
  store.reachable = false;
  start(24h, needing_metadata());
  fixture.world.run_for(5min);
  EXPECT_EQ(row().state, JobState::waiting);
  EXPECT_EQ(row().last_result.value().error, "no quorum");
  store.reachable = true;
  fixture.world.run_for(2s);
  EXPECT_EQ(rounds, 2U);
  EXPECT_EQ(row().last_result.value().error, "");
}

TEST_F(RunnerTest, AnOutageDelaysNoScheduledRound) {
  store.reachable = false;
  start(10s, needing_metadata());
  fixture.world.run_for(35s);
  EXPECT_EQ(rounds, 4U);
}

TEST_F(RunnerTest, ATemporaryErrorThatLastsReturnsToTheSchedule) {
  start(24h, failing_with(ErrorCode::unavailable));
  fixture.world.run_for(23h);
  EXPECT_EQ(rounds, 1 + max_early_rounds);
}

TEST_F(RunnerTest, AFinalErrorIsNotRepeatedEarly) {
  start(24h, failing_with(ErrorCode::corrupt));
  fixture.world.run_for(23h);
  EXPECT_EQ(rounds, 1U);
}

}  // namespace
}  // namespace hansa::jobs::runner_test
