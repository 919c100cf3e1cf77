// The rate, the queue and the losses of a simulated link.
#include "sim/ports/link.h"

#include <gtest/gtest.h>

#include <map>

#include "sim/ports/etcd_model.h"

namespace hansa::sim::link_test {
namespace {

using namespace std::chrono_literals;

class LinkTest : public testing::Test {
 protected:
  World world;
  SimLink link{world, "one"};
};

TEST_F(LinkTest, LinkWithoutARateAddsNoDelay) {
  EXPECT_EQ(link.send_body(1'000'000'000), 0s);
  EXPECT_EQ(link.send_message(), 0s);
  EXPECT_EQ(link.backlog(), io::Backlog());
}

TEST_F(LinkTest, BodiesShareTheRateAndMessagesWaitAtMostForTheQueue) {
  link.set({.rate = 1000, .queue = 50ms});
  EXPECT_EQ(link.send_body(20), 20ms);
  EXPECT_EQ(link.send_message(), 20ms);
  EXPECT_EQ(link.send_body(980), 1s);
  EXPECT_EQ(link.backlog(), (io::Backlog{.bytes_to_go = 1000, .load = 1000}));
  EXPECT_LE(link.send_message(), 50ms);
  world.run_for(1s);
  EXPECT_EQ(link.send_message(), 0s);
}

TEST_F(LinkTest, EachLossOfAPacketDoublesItsTimeout) {
  link.set({.rate = 1000, .queue = 50ms, .loss_per_mille = 500});
  link.start_downloads(10, 1s);
  std::map<std::int64_t, int> timeouts;
  for (int i = 0; i < 1000; ++i) ++timeouts[link.send_message() / retransmission_timeout];
  EXPECT_EQ(timeouts.size(), 6U);
  for (const std::int64_t sum : {0, 1, 3, 7, 15, 31}) EXPECT_GT(timeouts[sum], 0) << sum;
  EXPECT_NEAR(timeouts[0], 500, 60);
  world.run_for(1s);
  EXPECT_EQ(link.send_message(), 0s);
}

TEST_F(LinkTest, DownloadsShowInTheBacklogUntilTheyEnd) {
  link.set({.rate = 1000, .queue = 0ms});
  link.start_downloads(9, 10s);
  world.run_for(4s);
  EXPECT_EQ(link.backlog(), (io::Backlog{.running = 9, .bytes_to_go = 6000, .load = 6000, .held_by_network = 9}));
  EXPECT_EQ(link.sent(), 4000U);
  EXPECT_EQ(link.send_body(100), 1s);
  link.start_downloads(9, 1s);
  world.run_for(1min);
  EXPECT_EQ(link.backlog(), io::Backlog());
  EXPECT_EQ(link.sent(), 5100U);
}

TEST_F(LinkTest, CallsOfEtcdPassTheLinksOfBothSides) {
  EtcdModel etcd(world);
  SimExecutor executor(world, "one");
  const auto channel = etcd.channels("one", &link)({}).value();
  for (SimLink* full : {&link, &etcd.link()}) {
    full->set({.rate = 1000, .queue = 0ms, .loss_per_mille = 1000});
    full->start_downloads(10, 1h);
  }
  EXPECT_TRUE(run(world, executor, channel->status(1min)));
  EXPECT_GE(world.now(), 12400ms);
  EXPECT_LE(world.now(), 12410ms);
}

}  // namespace
}  // namespace hansa::sim::link_test
