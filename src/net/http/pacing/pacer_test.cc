// Tests who gets the tokens of a paced link, in simulated time.
#include "net/http/pacing/pacer.h"

#include <gtest/gtest.h>

#include <deque>

#include "net/http/pacing/flow.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::http::pacer_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t link_rate = 10'000'000;
constexpr auto per_second = static_cast<std::uint64_t>(link_rate * paced_fraction);  // The bytes of one second.

struct Sender {
  std::string client = {};
  std::string repository = "app";
  Priority priority = Priority::download;
  std::uint64_t size = 1000 * per_second;  // Of each body.
  int bodies = 1;
  io::Duration pull_age{};
  // If set, the socket takes 16 KiB, and then has no space for this long.
  std::optional<io::Duration> blocks_for = std::nullopt;

  std::uint64_t sent = 0;
  io::Duration longest_silence{};
  io::Duration took = io::Duration::max();
};

class Pacing : public ::testing::Test {
 protected:
  ~Pacing() override {
    sim::run(world, executor, scope.close());
    world.run_for(1s);
  }

  const Sender& start(Sender sender) {
    scope.spawn("send", send(senders.emplace_back(std::move(sender))));
    world.run_for(1ms);
    return senders.back();
  }
  io::Task<void> send(Sender& sender) {
    const io::MonotonicTime began = clock.monotonic();
    Flow flow(&pacer);
    for (int body = 0; body < sender.bodies; ++body) {
      flow.begin({sender.priority, sender.repository, sender.pull_age}, sender.client, 0, sender.size);
      while (const std::uint64_t wanted = std::min(flow.body_left(), 512 * KiB)) {
        const io::MonotonicTime asked = clock.monotonic();
        if (flow.allowed(wanted) == 0) {
          if (!co_await flow.wait_for_tokens(wanted)) co_return;
        }
        sender.longest_silence = std::max(sender.longest_silence, clock.monotonic() - asked);
        const std::uint64_t bytes = flow.allowed(sender.blocks_for ? std::min(wanted, 16 * KiB) : wanted);
        flow.wrote(bytes);
        sender.sent += bytes;
        if (!sender.blocks_for) continue;
        flow.socket_is_full();
        if (!co_await io::sleep_for(*sender.blocks_for)) co_return;
      }
      flow.end();
    }
    sender.took = clock.monotonic() - began;
  }
  static double link_seconds(const Sender& sender) { return static_cast<double>(sender.sent) / per_second; }

  sim::World world{{.seed = 1}};
  sim::SimExecutor executor{world, "loop"};
  sim::SimClock clock{world, "node"};
  Pacer pacer{link_rate, clock};
  std::deque<Sender> senders;
  io::TaskScope scope{executor};
};

TEST_F(Pacing, HalfOfTheWorkersAreDoneAfterHalfOfTheTime) {
  for (int i = 0; i < 100; ++i) start({.client = std::to_string(i), .size = per_second / 20, .bodies = 4});
  world.run_for(30s);
  EXPECT_LT(senders[49].took, 11s);
  EXPECT_GT(senders[99].took, 19500ms) << "the link's rate was exceeded";
  EXPECT_LT(senders[99].took, 20500ms);
}

TEST_F(Pacing, NoWaitingDownloadIsSilent) {
  for (int i = 0; i < 10; ++i) start({.priority = Priority::peer});
  for (int i = 0; i < 1000; ++i) start({.client = std::to_string(i)});
  world.run_for(20s);
  for (const Sender& sender : senders) {
    ASSERT_GT(sender.sent, 0U);
    ASSERT_LT(sender.longest_silence, 2 * rotation_period);
  }
}

TEST_F(Pacing, TicketKeepsThePlaceOfItsPull) {
  start({.client = "a"});
  const Sender& redirected = start({.client = "b", .size = per_second, .pull_age = 1s});
  world.run_for(2s);
  EXPECT_LT(redirected.took, 1200ms);
}

TEST_F(Pacing, EarliestRequestGoesFirstBehindOneAddress) {
  for (int i = 0; i < 20; ++i) start({.client = "gateway", .size = per_second});
  world.run_for(30s);
  EXPECT_LT(senders[9].took, 11s);
}

TEST_F(Pacing, SlowAndStalledClientsDelayNoOther) {
  for (int i = 0; i < 20; ++i) start({.client = "stalled" + std::to_string(i), .blocks_for = 1h});
  const Sender& slow = start({.client = "slow", .blocks_for = 100ms});
  const Sender& fast = start({.client = "fast", .size = 3 * per_second});
  world.run_for(4s);
  EXPECT_LT(fast.took, 3300ms);
  EXPECT_GT(slow.sent, 30 * 16 * KiB);
}

TEST_F(Pacing, LargeModelBlocksASmallImageForOneTurnAtMost) {
  start({.client = "a", .repository = "model"});
  const Sender& same_client = start({.client = "a", .size = per_second / 2});
  const Sender& other_client = start({.client = "b", .size = per_second / 2});
  world.run_for(3 * max_turn);
  EXPECT_LT(other_client.took, max_turn + 1500ms);
  EXPECT_LT(same_client.took, max_turn + 1500ms);
}

TEST_F(Pacing, ManyDownloadsAndRepositoriesGainNoPriority) {
  for (int i = 0; i < 200; ++i) start({.client = "greedy", .repository = std::to_string(i)});
  const Sender& modest = start({.client = "modest", .size = per_second});
  world.run_for(3 * max_turn);
  EXPECT_LT(modest.took, max_turn + 1500ms);
}

TEST_F(Pacing, SmallResponsesGoFirstButSmallRangesOvertakeNoPull) {
  const Sender& first = start({.client = "first", .size = 4 * per_second});
  const Sender& small = start({.client = "small", .size = 20'000, .bodies = 3});
  for (int i = 0; i < 50; ++i) start({.client = "greedy", .size = 64 * KiB, .bodies = 10'000});
  world.run_for(10s);
  EXPECT_LT(small.took, 1ms);
  EXPECT_LT(first.took, 5500ms) << "the rotation and the share of small responses take 15%";
}

TEST_F(Pacing, FloodOfManifestsOvertakesNoPull) {
  const Sender& first = start({.client = "first", .size = 4 * per_second});
  for (int i = 0; i < 50; ++i)
    start(
        {.client = "greedy", .priority = Priority::interactive, .size = 16'000, .bodies = 10'000, .blocks_for = 10ms});
  world.run_for(10s);
  EXPECT_LT(first.took, 5500ms);
}

TEST_F(Pacing, FloodOfHeadersSilencesNoTransfer) {
  start({.client = "a"});
  start({.priority = Priority::peer});
  for (int i = 0; i < 10'000; ++i) {
    pacer.count(link_rate);
    world.run_for(1ms);
  }
  for (const Sender& sender : senders) EXPECT_GT(link_seconds(sender), 0.4);
}

TEST_F(Pacing, PeersGoFirstWhileDownloadsAndRepairsKeepTheirShares) {
  const Sender& download = start({.client = "a"});
  const Sender& repair = start({.priority = Priority::background});
  const Sender& peer = start({.priority = Priority::peer});
  world.run_for(10s);
  EXPECT_NEAR(link_seconds(download), 1, 0.1);
  EXPECT_NEAR(link_seconds(repair), 1, 0.1);
  EXPECT_NEAR(link_seconds(peer), 8, 0.2);
}

TEST_F(Pacing, RepairGetsAllOfAnIdleLink) {
  const Sender& repair = start({.priority = Priority::background});
  world.run_for(10s);
  EXPECT_NEAR(link_seconds(repair), 10, 0.1);
}

TEST_F(Pacing, PullIsForgottenAfterALongPauseOrBeyondTheLimit) {
  pacer.age_of_pull("a", "app");
  world.run_for(1min);
  EXPECT_GT(pacer.age_of_pull("a", "app"), 59s);
  world.run_for(max_pull_pause + 1min);
  EXPECT_EQ(pacer.age_of_pull("a", "app"), 0s);
  world.run_for(1min);
  for (std::size_t i = 0; i < max_known_pulls; ++i) pacer.age_of_pull(std::to_string(i), "app");
  EXPECT_EQ(pacer.age_of_pull("a", "app"), 0s);
}

TEST_F(Pacing, ManyAddressesOfOneIpv6NetworkGainNoPriority) {
  for (int i = 1; i <= 200; ++i) start({.client = "2001:db8::" + std::to_string(i)});
  const Sender& modest = start({.client = "2001:db8:0:1::1", .size = per_second});
  world.run_for(3 * max_turn);
  EXPECT_LT(modest.took, max_turn + 1500ms);
}

}  // namespace
}  // namespace hansa::http::pacer_test
