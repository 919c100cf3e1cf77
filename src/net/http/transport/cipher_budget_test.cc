#include "net/http/transport/cipher_budget.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "base/io/scope.h"
#include "sim/ports/world.h"

namespace hansa::http::cipher_budget_test {
namespace {

// Runs 100 transfers whose sockets never fill, beside other work that needs 1,000 rounds.
class BusyLoop : public ::testing::Test {
 protected:
  BusyLoop() {
    for (std::uint64_t& own : sent) scope.spawn("transfer", transfer(own));
    scope.spawn("other work", other_work());
    sim::run(world, executor, scope.join());
  }
  io::Task<void> transfer(std::uint64_t& own) {
    constexpr std::uint64_t piece = 16 * 1024;
    while (!done) {
      if (budget.is_spent()) co_await budget.next_round();
      budget.spend(piece);
      own += piece;
      in_this_round += piece;
    }
  }
  io::Task<void> other_work() {
    for (int round = 0; round < 1000; ++round) {
      co_await io::yield();
      most_per_round = std::max(most_per_round, std::exchange(in_this_round, 0));
      most_waiters = std::max(most_waiters, budget.waiters());
    }
    done = true;
  }

  sim::World world;
  sim::SimExecutor executor{world, "n"};
  io::TaskScope scope{executor};
  CipherBudget budget;
  std::array<std::uint64_t, 100> sent = {};
  std::uint64_t in_this_round = 0;
  std::uint64_t most_per_round = 0;
  std::size_t most_waiters = 0;
  bool done = false;
};

TEST_F(BusyLoop, OtherWorkWaitsForAFewBudgetsAtMost) {
  EXPECT_LE(most_per_round, 3 * cipher_bytes_per_round);
}

TEST_F(BusyLoop, TransfersGetSimilarShares) {
  EXPECT_GE(2 * std::ranges::min(sent), std::ranges::max(sent));
}

// The server takes a long queue as a sign that it is short of processor time.
TEST_F(BusyLoop, TransfersCountAsWaitersOnlyWhileTheyWait) {
  EXPECT_EQ(most_waiters, sent.size());
  EXPECT_EQ(budget.waiters(), 0);
}

}  // namespace
}  // namespace hansa::http::cipher_budget_test
