#include "base/io/http_retry.h"

#include <gtest/gtest.h>

#include "sim/ports/random.h"
#include "sim/ports/world.h"

namespace hansa::io::http_retry_test {
namespace {

// Returns how often an operation that always fails with `code` is attempted.
int attempts_after(ErrorCode code) {
  sim::World world;
  sim::SimExecutor executor(world, "node");
  sim::SimRandom random(1, "retry");
  int attempts = 0;
  const auto attempt = [&]() -> Task<Result<void>> {
    ++attempts;
    co_return make_error(code, "failed");
  };
  EXPECT_EQ(sim::run(world, executor, with_retries({}, random, attempt)).error().code, code);
  return attempts;
}

TEST(HttpRetry, OnlyTransientErrorsAreRetried) {
  EXPECT_EQ(attempts_after(ErrorCode::unavailable), 4);
  EXPECT_EQ(attempts_after(ErrorCode::denied), 1);
  EXPECT_EQ(attempts_after(ErrorCode::cancelled), 1);
}

TEST(HttpRetry, ASilentServerIsGivenUpBeforeAProxyGivesUpOnTheClient) {
  EXPECT_LT(attempts_after(ErrorCode::timeout) * default_idle_timeout, std::chrono::seconds(45));
}

}  // namespace
}  // namespace hansa::io::http_retry_test
