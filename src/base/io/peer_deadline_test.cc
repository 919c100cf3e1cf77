#include "base/io/peer_deadline.h"

#include <gtest/gtest.h>

#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::io::peer_deadline_test {
namespace {

using namespace std::chrono_literals;

class PeerDeadline : public ::testing::Test {
 protected:
  void set(PeerRecord record) {
    records.set_state(peer, *record.state);
    records.set_reports(NodeId("self"), {{peer, record}});
  }
  // Returns the error of a step that never ends, and the time until that error.
  std::pair<ErrorCode, Duration> outcome() {
    const MonotonicTime began = clock.monotonic();
    const auto result = sim::run(world, executor, with_peer_deadline(records, peer, sleep_for(1h)));
    return {result.error().code, std::chrono::round<std::chrono::seconds>(clock.monotonic() - began)};
  }

  sim::World world;
  sim::SimExecutor executor{world, "n"};
  sim::SimClock clock{world, "n"};
  const NodeId peer{"peer"};
  PeerRecords records;
};

TEST_F(PeerDeadline, WorkingMemberGetsTheWholeDeadlineAndIsAskedAgain) {
  set({.state = PeerState::up});
  EXPECT_EQ(outcome(), std::pair(ErrorCode::too_many, peer_deadline));
}

TEST_F(PeerDeadline, WaitEndsWhenTheHeartbeatsDo) {
  set({.state = PeerState::up});
  executor.start_timer(2900ms, [this] { set({.state = PeerState::late}); });
  EXPECT_EQ(outcome(), std::pair(ErrorCode::timeout, Duration(3s)));
}

TEST_F(PeerDeadline, UnknownOrFaultyMemberGetsOnlyTheMinimum) {
  EXPECT_EQ(outcome(), std::pair(ErrorCode::timeout, min_peer_wait));
  set({.state = PeerState::up, .unready = true});
  EXPECT_EQ(outcome(), std::pair(ErrorCode::timeout, min_peer_wait));
}

}  // namespace
}  // namespace hansa::io::peer_deadline_test
