#include "base/io/semaphore.h"

#include <gtest/gtest.h>

#include <string>

#include "base/io/scope.h"
#include "sim/ports/world.h"

namespace hansa::io::per_client_semaphore_test {
namespace {

Task<void> work_in_turn(PerClientSemaphore& places, Semaphore& shared, char client, std::string& order) {
  const auto place = co_await places.take(std::string(1, client), std::chrono::minutes(1));
  const auto turn = co_await shared.take(std::chrono::minutes(1));
  const auto slept = co_await sleep_for(std::chrono::seconds(1));
  if (place && turn && slept) order += client;
}

TEST(PerClientSemaphore, LetsAClientPassTheBacklogOfAnother) {
  sim::World world;
  sim::SimExecutor executor{world, "node"};
  PerClientSemaphore places("requests", 2);
  Semaphore shared("requests", 1);
  std::string order;
  TaskScope scope(executor);
  for (int i = 0; i < 6; ++i) scope.spawn("flood", work_in_turn(places, shared, 'a', order));
  world.run_for(std::chrono::milliseconds(1));
  scope.spawn("other", work_in_turn(places, shared, 'b', order));
  ASSERT_TRUE(world.run_until([&] { return scope.running() == 0; }));
  EXPECT_EQ(order, "aabaaaa");
}

}  // namespace
}  // namespace hansa::io::per_client_semaphore_test
