// Runs the HeartbeatMonitors of a whole cluster on the simulated network.
#include "cluster/membership/heartbeat_monitor.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>

#include "base/io/wait.h"
#include "cluster/membership/scaling.h"
#include "sim/ports/clock.h"
#include "sim/ports/network.h"

namespace hansa::cluster::heartbeat_monitor_test {
namespace {

using namespace std::chrono_literals;

io::NodeId numbered_id(std::size_t i) {
  return io::NodeId("n" + std::to_string(1000 + i));
}

MemberList numbered_members(std::size_t count) {
  std::vector<MemberState> all(count);
  for (std::size_t i = 0; i < count; ++i) all[i].id = numbered_id(i);
  return MemberList(all);
}

struct PingingNode final : Membership {
  PingingNode(sim::World& world, sim::SimNetwork& network, const MemberList& all, std::size_t i)
      : list(all),
        id(numbered_id(i)),
        executor(world, id.value()),
        clock(world, id.value()),
        peer(network, id, executor) {
    monitor.serve(dispatch, "boot");
    peer.serve([this](io::NodeId from, io::PeerRequest request) -> io::Task<Result<io::PeerResponse>> {
      ++pings_from[from];
      if (delay > 0s) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(delay));
      co_return co_await dispatch.handle(std::move(from), std::move(request));
    });
  }
  const io::NodeId& self() const override { return id; }
  MemberList members() const override { return list; }

  const MemberList& list;
  const io::NodeId id;
  sim::SimExecutor executor;
  sim::SimClock clock;
  sim::SimPeer peer;
  PeerDispatch dispatch;
  io::Traffic traffic;
  io::PeerRecords records;
  NullLogger log;
  HeartbeatMonitor monitor{peer, *this, records, clock, log, nullptr, nullptr, &traffic};
  io::TaskScope scope{executor};
  std::map<io::NodeId, std::size_t> pings_from;
  io::Duration delay{};  // Of each response.
};

class Heartbeats : public ::testing::Test {
 protected:
  ~Heartbeats() override {
    for (PingingNode& node : nodes) sim::run(world, node.executor, node.scope.close());
    for (PingingNode& node : nodes) sim::run(world, node.executor, node.peer.close());
  }
  // The members' records never change afterwards, as with the long leases of stateless nodes.
  void start(std::size_t count) {
    list = numbered_members(count);
    for (std::size_t i = 0; i < count; ++i) nodes.emplace_back(world, network, list, i);
    for (std::size_t i = 0; i < count; ++i) {
      PingingNode& node = nodes[i];
      node.executor.start_timer(heartbeat_interval * static_cast<std::int64_t>(i) / static_cast<std::int64_t>(count),
                                [&node] { node.monitor.run(node.scope); });
    }
    world.run_for(2 * heartbeat_interval);
    for (PingingNode& node : nodes) node.pings_from.clear();
  }
  // Counts the other nodes that consider the member responsive.
  std::size_t trusting(std::size_t i) const {
    const io::NodeId id = numbered_id(i);
    const auto trusts = [&](const PingingNode& node) { return node.id != id && node.monitor.fresh(id).has_value(); };
    return static_cast<std::size_t>(std::ranges::count_if(nodes, trusts));
  }
  // Returns the state of member `i` in the table of the first node.
  std::optional<io::PeerState> state_of(std::size_t i) const { return nodes[0].records.state_of(numbered_id(i)); }
  std::size_t pings_sent(std::size_t i) {
    std::size_t count = 0;
    for (PingingNode& node : nodes) count += node.pings_from[numbered_id(i)];
    return count;
  }

  sim::World world;
  sim::SimNetwork network{world};
  MemberList list;
  std::deque<PingingNode> nodes;
  std::optional<sim::SimExecutor> request_loop;
  std::optional<io::ControlLoop> control;
};

TEST_F(Heartbeats, SmallClusterPingsEveryMemberInEveryRound) {
  start(small_cluster_members);
  world.run_for(10 * heartbeat_interval);
  for (std::size_t i = 1; i < nodes.size(); ++i) EXPECT_EQ(nodes[i].pings_from[numbered_id(0)], 10U);
  nodes[1].executor.pause(5s);
  world.run_for(heartbeat_ttl + 10ms);
  EXPECT_EQ(trusting(1), 0U);
  world.run_for(5s);
}

TEST_F(Heartbeats, MemberThatAnswersEveryPingLateIsStillHeard) {
  start(3);
  nodes[1].delay = heartbeat_ttl - heartbeat_interval;
  world.run_for(30s);
  EXPECT_LT(nodes[0].clock.monotonic() - nodes[0].monitor.report(numbered_id(1)).received, 6s);
}

TEST_F(Heartbeats, LargeClusterKnowsEveryMemberAtAllTimesWithAFewPingsPerRound) {
  start(100);
  constexpr std::size_t rounds = 30;
  for (std::size_t round = 0; round < rounds; ++round) {
    ASSERT_EQ(trusting(round), 99U);
    world.run_for(heartbeat_interval);
  }
  EXPECT_EQ(pings_sent(0), rounds * rotating_pings);
  for (std::size_t i = 1; i < nodes.size(); ++i) EXPECT_GE(nodes[i].pings_from[numbered_id(0)], 1U);
}

// A whole rotation takes 7.5 s.
TEST_F(Heartbeats, FailureReturnAndShutdownBecomeKnownEverywhereLongBeforeARotationEnds) {
  start(100);
  network.isolate(numbered_id(7));
  nodes[8].monitor.begin_shutdown();
  nodes[9].executor.pause(8s);
  world.run_for(2500ms);
  EXPECT_EQ(trusting(7), 1U) << "only the paused node";
  const auto knows = [](const PingingNode& node) { return node.monitor.leaving(numbered_id(8)); };
  EXPECT_EQ(std::ranges::count_if(nodes, knows), 98) << "all but the isolated and the paused node";
  world.run_for(3s);
  EXPECT_EQ(trusting(9), 0U);
  network.heal();
  world.run_for(2500ms);
  EXPECT_GE(trusting(7), 98U);
}

TEST_F(Heartbeats, NodeBelievesOnlyItsOwnPings) {
  start(30);
  for (std::size_t i = 1; i <= 10; ++i) network.cut(numbered_id(0), numbered_id(i));
  for (int round = 0; round < 20; ++round) {
    world.run_for(heartbeat_interval);
    ASSERT_GE(trusting(0), 19U);
  }
  EXPECT_EQ(trusting(0), 19U);
}

TEST_F(Heartbeats, LossOfAThirdOfTheMembersIsNoticedWithinTheLimitOfARound) {
  start(60);
  for (std::size_t i = 40; i < 60; ++i) network.isolate(numbered_id(i));
  constexpr std::size_t rounds = 14;
  world.run_for(heartbeat_interval * static_cast<std::int64_t>(rounds));
  for (std::size_t i = 1; i < 60; ++i) EXPECT_EQ(nodes[0].monitor.fresh(numbered_id(i)).has_value(), i < 40) << i;
  std::uint64_t pings = pings_sent(0);
  for (std::size_t i = 40; i < 60; ++i) pings += nodes[0].monitor.report(numbered_id(i)).failed_pings;
  EXPECT_LE(pings, rounds * max_fan_out);
}

TEST_F(Heartbeats, LateResponsesKeepAMemberFresh) {
  start(2);
  nodes[1].delay = 2s;
  EXPECT_FALSE(world.run_until([this] { return !nodes[0].monitor.fresh(numbered_id(1)); }, 20s));
}

TEST_F(Heartbeats, BusyRequestLoopDelaysNoHeartbeatButAStuckOneEndsThem) {
  list = numbered_members(2);
  for (std::size_t i = 0; i < 2; ++i) nodes.emplace_back(world, network, list, i);
  request_loop.emplace(world, "requests");
  control.emplace(nodes[1].executor, std::vector<io::Executor*>{&*request_loop});
  nodes[0].executor.post([this] { nodes[0].monitor.run(nodes[0].scope); });
  nodes[1].executor.post([this] { nodes[1].monitor.run(nodes[1].scope, &*control); });
  world.run_for(1s);
  const auto is_down = [this] { return !nodes[0].monitor.fresh(numbered_id(1)); };

  request_loop->pause(2s);
  EXPECT_FALSE(world.run_until(is_down, 5s));
  request_loop->pause(10s);
  EXPECT_TRUE(world.run_until(is_down, 3500ms));
  EXPECT_EQ(nodes[0].monitor.report(numbered_id(1)).error, "an event loop of the member is stuck");
  EXPECT_EQ(state_of(1), io::PeerState::late);
  EXPECT_TRUE(world.run_until([this] { return state_of(1) == io::PeerState::down; }, 4s));
  EXPECT_TRUE(world.run_until([this] { return !nodes[1].monitor.responds(numbered_id(0)); }, 3s))
      << "the stuck node must not report a healthy cluster";
  EXPECT_TRUE(world.run_until([&] { return !is_down(); }, 10s));
}

TEST_F(Heartbeats, MemberIsLateAtOnceAndDownAfterSomeRounds) {
  start(3);
  EXPECT_EQ(state_of(1), io::PeerState::up);
  network.isolate(numbered_id(1));
  ASSERT_TRUE(world.run_until([this] { return state_of(1) == io::PeerState::late; }, heartbeat_ttl + 1s));
  EXPECT_TRUE(nodes[0].records.avoids(numbered_id(1)));
  world.run_for((rounds_until_down - 2) * heartbeat_interval);
  EXPECT_TRUE(nodes[0].monitor.responds(numbered_id(1)));
  world.run_for(5 * heartbeat_interval);
  EXPECT_EQ(state_of(1), io::PeerState::down);
  EXPECT_FALSE(nodes[0].monitor.responds(numbered_id(1)));
  EXPECT_EQ(nodes[0].monitor.avoided_by(numbered_id(2)), (io::Avoidances{{numbered_id(1).value(), {"down"}}}));

  network.heal();
  world.run_for(heartbeat_ttl + 1s);
  EXPECT_EQ(state_of(1), io::PeerState::up);
  EXPECT_EQ(nodes[0].monitor.avoided_by(numbered_id(2)), io::Avoidances());
}

TEST_F(Heartbeats, NodeThatWasSuspendedCallsNoMemberDown) {
  start(3);
  nodes[0].executor.pause(1min);
  EXPECT_FALSE(world.run_until([this] { return state_of(1) == io::PeerState::down; }, 70s));
  EXPECT_EQ(state_of(1), io::PeerState::up);
}

TEST_F(Heartbeats, MemberThatHasNeverRespondedIsNeverMerelyLate) {
  list = numbered_members(2);
  for (std::size_t i = 0; i < 2; ++i) nodes.emplace_back(world, network, list, i);
  network.isolate(numbered_id(1));
  nodes[0].executor.post([this] { nodes[0].monitor.run(nodes[0].scope); });
  EXPECT_FALSE(world.run_until([this] { return nodes[0].monitor.responds(numbered_id(1)); }, 10s));
  EXPECT_EQ(state_of(1), io::PeerState::down);
}

TEST_F(Heartbeats, FollowedMemberIsPingedInEveryRoundForAWhile) {
  start(60);
  nodes[0].monitor.follow(numbered_id(5));
  nodes[5].traffic.report_backlog(this, {.load = 123});
  world.run_for(heartbeat_interval + 20ms);
  EXPECT_EQ(nodes[0].monitor.fresh(numbered_id(5)).value().bytes, 123U);
  world.run_for(2 * follow_duration);
  EXPECT_NEAR(static_cast<double>(nodes[5].pings_from[numbered_id(0)]),
              static_cast<double>(follow_duration / heartbeat_interval), 1);
}

TEST(Scaling, SomePeersAreAllOfASmallClusterAndReachAllOfALargeOneInTurn) {
  const MemberList small = numbered_members(small_cluster_members);
  EXPECT_EQ(some_peers(small, numbered_id(3), 7).size(), small.size() - 1);
  const MemberList large = numbered_members(100);
  std::set<io::NodeId> reached;
  for (std::uint64_t turn = 0; turn < 11; ++turn) {
    const auto peers = some_peers(large, numbered_id(50), turn);
    EXPECT_EQ(peers.size(), max_fan_out);
    for (const MemberState* peer : peers) reached.insert(peer->id);
  }
  EXPECT_EQ(reached.size(), 99U);
  EXPECT_FALSE(reached.contains(numbered_id(50)));
}

}  // namespace
}  // namespace hansa::cluster::heartbeat_monitor_test
