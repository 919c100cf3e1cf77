#include "net/upstream/remote/throttle.h"

#include <gtest/gtest.h>

#include "base/io/scope.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::upstream::remote::throttle_test {
namespace {

class UpstreamSlots : public ::testing::Test {
 protected:
  ~UpstreamSlots() override { sim::run(world, executor, scope.close()); }

  void send(int count, RequestKind kind, io::Duration time, bool large = false) {
    Request request{};
    request.kind = kind;
    request.large = large;
    for (int i = 0; i < count; ++i) scope.spawn("request", perform(request, time));
  }
  io::Task<void> perform(Request request, io::Duration time) {
    const auto slot = co_await throttle.enter(request);
    if (!slot) {
      ++refused;
      co_return;
    }
    if (!co_await io::sleep_for(time)) co_return;
    throttle.note_answer(request);
    ++answered;
  }

  sim::World world{{.seed = 1}};
  sim::SimExecutor executor{world, "node"};
  sim::SimClock clock{world, "node"};
  Throttle throttle{clock, Settings{.concurrent_requests = 4}};
  io::TaskScope scope{executor};
  int answered = 0;
  int refused = 0;
};

TEST_F(UpstreamSlots, RequestsWaitWhileTheUpstreamAnswers) {
  send(1000, RequestKind::manifest, std::chrono::seconds(1));
  world.run_for(std::chrono::minutes(5));
  EXPECT_EQ(answered, 1000);
}

TEST_F(UpstreamSlots, OnlyDownloadsWaitDuringAStandstill) {
  send(5, RequestKind::manifest, std::chrono::hours(1));
  send(10, RequestKind::blob, std::chrono::hours(1));
  world.run_for(std::chrono::minutes(5));
  EXPECT_EQ(refused, 1);
}

TEST_F(UpstreamSlots, LargeDownloadsLeaveSlotsToSmallOnes) {
  send(10, RequestKind::blob, std::chrono::hours(1), true);
  world.run_for(std::chrono::seconds(1));
  send(10, RequestKind::blob, std::chrono::seconds(1));
  world.run_for(std::chrono::minutes(1));
  EXPECT_EQ(answered, 10);
}

}  // namespace
}  // namespace hansa::upstream::remote::throttle_test
