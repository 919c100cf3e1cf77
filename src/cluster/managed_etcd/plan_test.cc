// Tests the voter planner in randomized clusters whose machines fail, return and lose their disks. Every step is
// checked against Raft's requirements, and the cluster must become healthy once the faults stop.
#include "cluster/managed_etcd/plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "sim/ports/random.h"

namespace hansa::managed_etcd::plan_test {
namespace {

using Kind = VoterStep::Kind;

struct Machine {
  bool up = true;
  bool wiped = false;        // Whether its etcd data is lost.
  std::uint64_t member = 0;  // The member id of its running etcd; 0 if none is running.
  int down_for = 0;
  std::string zone;
};

// A model of a cluster that changes through planner steps and injected faults.
class World {
 public:
  World(std::uint64_t seed, std::size_t machines, std::size_t wanted) : random_(seed) {
    cluster_.wanted = wanted;
    for (std::size_t i = 0; i < machines; ++i) machines_["n" + std::to_string(i)] = {};
    Voter first{.id = ++last_, .name = "n0", .peer_url = url("n0"), .responding = true};
    cluster_.voters.push_back(first);
    machines_["n0"].member = first.id;
    cluster_.registrations.push_back(
        {.node = "n0", .record = registration(RegistrationState::verified, "n0", first.id)});
  }

  void inject_fault() {
    auto& [name, machine] = *std::next(machines_.begin(), static_cast<long>(random_.below(machines_.size())));
    switch (random_.below(4)) {
      case 0: machine.up = false; break;
      case 1: machine.up = true; break;
      case 2:
        machine.up = true;
        if (machine.member != 0) dead_ids_.insert(machine.member);
        machine.member = 0;
        machine.wiped = true;
        break;
      default: break;
    }
  }
  void restart_all() {
    for (auto& [name, machine] : machines_) machine.up = true;
  }

  // Does what each node does on its own: requests a registration, starts etcd once it is granted, and records the
  // start.
  void run_nodes() {
    for (auto& [name, machine] : machines_) {
      machine.down_for = machine.up ? 0 : machine.down_for + 1;
      if (!machine.up) continue;
      auto found = std::ranges::find(cluster_.registrations, name, &RegistrationEntry::node);
      if (found == cluster_.registrations.end()) {
        cluster_.registrations.push_back({.node = name, .record = registration(RegistrationState::requested, name, 0)});
        continue;
      }
      const bool known =
          std::ranges::any_of(cluster_.voters, [&](const Voter& v) { return v.id != 0 && v.id == machine.member; });
      if (machine.wiped || (found->record.state == RegistrationState::verified && !known)) {
        found->record = registration(RegistrationState::requested, name, 0);
        machine.wiped = false;
        machine.member = 0;
      } else if (found->record.state == RegistrationState::granted) {
        machine.member = number(found->record.member);
        found->record.state = RegistrationState::verified;
      }
    }
    for (auto& voter : cluster_.voters) {
      const auto& machine = machines_[owner(voter)];
      voter.responding = machine.up && machine.member == voter.id;
      if (voter.responding) voter.name = owner(voter);
      voter.applied = voter.responding ? 1'000'000 : 0;
    }
    cluster_.leader_applied = 1'000'000;
    cluster_.nodes.clear();
    for (const auto& [name, machine] : machines_) {
      cluster_.nodes.push_back({.id = name,
                                .active = true,
                                .alive = machine.up,
                                .gone = false,
                                .dead_too_long = machine.down_for > 5,
                                .zone = machine.zone});
    }
  }

  std::size_t voters() const {
    return count([](const Voter& v) { return !v.learner; });
  }
  std::size_t answering() const {
    return count([](const Voter& v) { return !v.learner && v.responding; });
  }
  bool has_quorum() const { return answering() >= voters() / 2 + 1; }

  // Applies and checks the next step. Returns false if there is none or etcd has no quorum.
  bool step() {
    const VoterStep next = next_step(cluster_);
    if (next.kind == Kind::none || !has_quorum()) return false;
    const auto found = std::ranges::find(cluster_.voters, next.member, &Voter::id);
    if (next.kind == Kind::add) {
      const auto learners = count([](const Voter& v) { return v.learner; });
      EXPECT_EQ(learners, 0U) << "one change at a time";
      const auto same = [&](const Voter& v) { return v.peer_url == url(next.node); };
      EXPECT_TRUE(std::ranges::none_of(cluster_.voters, same)) << "the old member at a URL must be removed first";
      cluster_.voters.push_back({.id = ++last_, .name = {}, .peer_url = url(next.node), .learner = true});
      std::ranges::find(cluster_.registrations, next.node, &RegistrationEntry::node)->record =
          registration(RegistrationState::granted, next.node, last_);
      owners_[last_] = next.node;
    } else if (found == cluster_.voters.end()) {
      ADD_FAILURE() << "the step refers to an unknown member";
      return false;
    } else if (next.kind == Kind::promote) {
      EXPECT_TRUE(found->learner && found->responding) << "only a learner that answers is promoted";
      EXPECT_FALSE(dead_ids_.contains(found->id)) << "a wiped member never votes again";
      found->learner = false;
    } else {
      const bool voted = !found->learner;
      cluster_.voters.erase(found);
      if (voted) {
        EXPECT_TRUE(has_quorum()) << "a removal lost the quorum";
        EXPECT_GE(answering(), std::min<std::size_t>(2, voters())) << "fewer than two healthy voters are left";
      }
    }
    return true;
  }

  void expect_healthy(std::uint64_t seed) {
    const std::size_t reachable = std::min(cluster_.wanted, machines_.size());
    EXPECT_EQ(voters(), reachable) << "seed " << seed;
    EXPECT_EQ(answering(), reachable) << "seed " << seed;
    EXPECT_EQ(cluster_.voters.size(), reachable) << "seed " << seed;
    for (const auto& voter : cluster_.voters) EXPECT_FALSE(dead_ids_.contains(voter.id)) << "seed " << seed;
  }
  const ClusterState& cluster() const { return cluster_; }
  Machine& machine(const std::string& name) { return machines_[name]; }
  void wipe(const std::string& name) {
    dead_ids_.insert(machines_[name].member);
    machines_[name].member = 0;
    machines_[name].wiped = true;
  }
  void settle(int rounds = 100) {
    for (int i = 0; i < rounds; ++i) {
      run_nodes();
      step();
    }
  }

 private:
  static std::string url(const std::string& node) { return "https://" + node + ":5380"; }
  static VoterRegistration registration(RegistrationState state, const std::string& node, std::uint64_t member) {
    VoterRegistration out;
    out.state = state;
    out.peer_url = url(node);
    out.member = member_text(member);
    return out;
  }
  static std::uint64_t number(const std::string& text) { return std::stoull(text, nullptr, 16); }
  std::string owner(const Voter& voter) const { return voter.peer_url.substr(8, voter.peer_url.find(':', 8) - 8); }
  template <class Is>
  std::size_t count(Is is) const {
    return static_cast<std::size_t>(std::ranges::count_if(cluster_.voters, is));
  }

  sim::SimRandom random_;
  ClusterState cluster_;
  std::map<std::string, Machine> machines_;
  std::map<std::uint64_t, std::string> owners_;
  std::set<std::uint64_t> dead_ids_;
  std::uint64_t last_ = 0x10;
};

TEST(VoterPlan, NoStepLosesQuorumAndClusterHealsAfterFaultsStop) {
  std::size_t checked = 0;
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    World world(seed, 1 + seed % 5, seed % 7 == 0 ? 5 : 3);
    world.settle();
    for (int round = 0; round < 60; ++round) {
      if (round % 3 == 0) world.inject_fault();
      world.run_nodes();
      world.step();
      if (testing::Test::HasFailure()) FAIL() << "seed " << seed << ", round " << round;
    }
    world.restart_all();
    world.settle();
    if (!world.has_quorum()) continue;  // Too many disks were lost; this needs `hansa cluster recover`.
    ++checked;
    world.expect_healthy(seed);
    if (testing::Test::HasFailure()) FAIL() << "seed " << seed;
  }
  EXPECT_GT(checked, 500U);
}

TEST(VoterPlan, WipedVoterIsReplacedOnlyAfterAbsentVoterReturns) {
  World world(1, 3, 3);
  world.settle();
  world.expect_healthy(1);
  world.machine("n1").up = false;
  world.wipe("n2");
  world.settle();
  EXPECT_EQ(world.answering(), 1U) << "the wiped voter must not be replaced without a quorum";
  EXPECT_EQ(next_step(world.cluster()).kind, Kind::none);
  world.machine("n1").up = true;
  world.settle();
  world.expect_healthy(1);
}

TEST(VoterPlan, DeadVoterIsReplacedBySpareNode) {
  World world(1, 4, 3);
  world.settle();
  ASSERT_EQ(world.voters(), 3U);
  world.machine("n2").up = false;
  world.settle();
  EXPECT_EQ(world.voters(), 3U);
  EXPECT_EQ(world.answering(), 3U);
}

std::multiset<std::string> zones_of_voters(World& world) {
  std::multiset<std::string> zones;
  for (const Voter& voter : world.cluster().voters) zones.insert(world.machine(voter.name).zone);
  return zones;
}

TEST(VoterPlan, VotersSpreadOverZonesWithoutBecomingFewer) {
  const std::multiset<std::string> one_each{"a", "b", "c"};
  World world(1, 7, 3);
  world.settle();
  int number = 0;
  for (const char* zone : {"a", "a", "a", "b", "b", "c", "c"})
    world.machine("n" + std::to_string(number++)).zone = zone;
  world.run_nodes();
  ASSERT_EQ(zones_of_voters(world).count("a"), 3U);
  EXPECT_EQ(degraded(world.cluster()).size(), 1U);
  for (int round = 0; round < 30; ++round) {
    world.settle(1);
    ASSERT_GE(world.answering(), 3U);
  }
  EXPECT_EQ(zones_of_voters(world), one_each);
  EXPECT_TRUE(degraded(world.cluster()).empty());

  world.machine("n5").up = world.machine("n6").up = false;
  world.settle();
  world.expect_healthy(1);
  EXPECT_EQ(next_step(world.cluster()).kind, Kind::none) << "two zones cannot be used better";
  world.restart_all();
  world.settle();
  EXPECT_EQ(zones_of_voters(world), one_each);
}

// The successor of a destroyed machine has the same address, and the removed node's registration still exists.
TEST(VoterPlan, NewVoterIsNotAttributedToRemovedNodeWithSameAddress) {
  const auto registration = [](RegistrationState state, std::uint64_t member) {
    VoterRegistration record;
    record.state = state;
    record.peer_url = "https://m:5380";
    record.member = member_text(member);
    return record;
  };
  ClusterState cluster;
  for (const char* name : {"x", "y"}) {
    cluster.voters.push_back({.id = cluster.voters.size() + 1, .name = name, .peer_url = name, .responding = true});
    cluster.nodes.push_back({.id = name, .active = true, .alive = true});
  }
  cluster.nodes.push_back({.id = "a", .gone = true});
  cluster.nodes.push_back({.id = "b", .active = true, .alive = true});
  cluster.registrations.push_back({.node = "a", .record = registration(RegistrationState::verified, 7)});
  cluster.registrations.push_back({.node = "b", .record = registration(RegistrationState::requested, 0)});
  EXPECT_EQ(next_step(cluster).kind, Kind::add);
  EXPECT_EQ(next_step(cluster).node, "b");
  // The member was added but has not started, so it has no name yet.
  cluster.voters.push_back({.id = 8, .name = {}, .peer_url = "https://m:5380", .learner = true});
  EXPECT_EQ(next_step(cluster).kind, Kind::remove)
      << "the grant was not committed, so the member is removed and added again";
  cluster.registrations.back().record = registration(RegistrationState::granted, 8);
  EXPECT_EQ(next_step(cluster).kind, Kind::none);
  cluster.voters.back().responding = true;
  for (const auto state : {RegistrationState::started, RegistrationState::diverged}) {
    cluster.registrations.back().record = registration(state, 8);
    EXPECT_EQ(next_step(cluster).kind, Kind::none) << "the learner's data is not known to be equal";
  }
  cluster.registrations.back().record = registration(RegistrationState::verified, 8);
  EXPECT_EQ(next_step(cluster).kind, Kind::promote);
}

// Starts with four nodes, two of which are voters.
class VoterStepTest : public ::testing::Test {
 protected:
  VoterStepTest() {
    for (const char* name : {"a", "b", "c", "d"}) {
      cluster.nodes.push_back({.id = name, .active = true, .alive = true});
    }
    add_voter("a").leader = true;
    add_voter("b");
  }
  Voter& add_voter(const std::string& name, bool learner = false) {
    const std::uint64_t id = cluster.voters.size() + 1;
    cluster.voters.push_back({.id = id, .name = name, .learner = learner, .responding = true});
    registration(name, learner ? RegistrationState::granted : RegistrationState::verified, id);
    return cluster.voters.back();
  }
  void registration(const std::string& node, RegistrationState state, std::uint64_t member = 0) {
    VoterRegistration record;
    record.state = state;
    record.member = member_text(member);
    cluster.registrations.push_back({.node = node, .record = record, .mod = ++mod});
  }
  VoterStep step() const { return next_step(cluster); }

  ClusterState cluster;
  catalog::Revision mod = 0;
};

// Otherwise the last node of a shrinking cluster would depend on a voter that no longer runs.
TEST_F(VoterStepTest, RemovesOneOfTwoVotersOnlyWhileBothRespond) {
  cluster.nodes[1].gone = true;
  ASSERT_EQ(step().kind, Kind::remove);
  EXPECT_EQ(step().member, cluster.voters[1].id);
  cluster.voters[1].responding = false;
  EXPECT_EQ(step().kind, Kind::none) << "the remaining voter has no quorum alone";
}

TEST_F(VoterStepTest, ReplacementAtTheAddressOfADeadVoterTakesOverAtOnce) {
  Voter& dead = add_voter("c");
  dead.peer_url = "https://host:5380";
  dead.responding = false;
  cluster.nodes[2].alive = false;
  registration("d", RegistrationState::requested);
  cluster.registrations.back().record.peer_url = dead.peer_url;
  dead.responding = true;
  EXPECT_EQ(step().kind, Kind::none) << "its etcd still runs";
  dead.responding = false;
  cluster.voters[1].responding = false;
  EXPECT_EQ(step().kind, Kind::none) << "the others have no quorum";
  cluster.voters[1].responding = true;
  cluster.registrations.back().record.peer_url = "https://spare:5380";
  registration("a", RegistrationState::verified);
  cluster.registrations.back().record.peer_url = dead.peer_url;
  EXPECT_EQ(step().kind, Kind::none) << "a voter that once had the address is not a replacement";
  cluster.registrations.pop_back();
  cluster.registrations.back().record.peer_url = dead.peer_url;
  ASSERT_EQ(step().kind, Kind::remove);
  EXPECT_EQ(step().member, dead.id);
  cluster.voters.pop_back();
  EXPECT_EQ(step().kind, Kind::add);
}

// etcd adds no member while a voter is unreachable.
TEST_F(VoterStepTest, DeadVoterIsRemovedBeforeASpareNodeIsAdded) {
  add_voter("c").responding = false;
  cluster.nodes[2].alive = false;
  cluster.nodes[2].dead_too_long = true;
  EXPECT_EQ(step().kind, Kind::none) << "no node is waiting";
  registration("d", RegistrationState::requested);
  EXPECT_EQ(step().kind, Kind::remove);
  cluster.nodes[2].dead_too_long = false;
  EXPECT_EQ(step().kind, Kind::none) << "it may come back";
  cluster.nodes[2].address = cluster.nodes[3].address = "host:5001";
  EXPECT_EQ(step().kind, Kind::remove) << "the spare node has its peer address";
}

// Otherwise the learner would block all other changes forever.
TEST_F(VoterStepTest, UnresponsiveLearnerIsRemovedAndAnotherNodeIsAdded) {
  Voter& learner = add_voter("c", true);
  learner.responding = false;
  registration("d", RegistrationState::requested);
  EXPECT_EQ(step().kind, Kind::none);
  learner.unresponsive_too_long = true;
  ASSERT_EQ(step().kind, Kind::remove);
  EXPECT_EQ(step().member, learner.id);
  cluster.voters.pop_back();
  EXPECT_EQ(step().kind, Kind::add);
  EXPECT_EQ(step().node, "d");
}

TEST_F(VoterStepTest, LongestWaitingNodeIsAddedNext) {
  registration("c", RegistrationState::requested);
  registration("d", RegistrationState::requested);
  cluster.registrations[2].mod = ++mod;  // Node c registers again.
  EXPECT_EQ(step().node, "d");
}

TEST(VoterPlan, NodeThatShouldVoteWaitsUntilItDoes) {
  ClusterState cluster;
  for (const std::string id : {"a", "b", "c", "spare"}) {
    cluster.nodes.push_back({.id = id, .active = true, .alive = true, .address = id + ":1"});
    if (id == "spare") continue;
    cluster.voters.push_back({.id = cluster.voters.size() + 1, .name = id, .responding = true, .has_leader = true});
  }
  EXPECT_EQ(duty_of(cluster, "c").wait + duty_of(cluster, "spare").wait, "");
  cluster.nodes.back().address = "c:1";
  EXPECT_NE(duty_of(cluster, "spare").wait, "") << "it replaces a voter";
  cluster.leader_applied = promote_lag + 1;
  EXPECT_NE(duty_of(cluster, "c").wait, "");
  cluster.leader_applied = 0;
  cluster.voters[2].learner = true;
  EXPECT_NE(duty_of(cluster, "c").wait, "");
  cluster.voters[2].learner = cluster.voters[2].responding = false;
  EXPECT_NE(duty_of(cluster, "c").error, "");
  cluster.voters[1].responding = false;
  EXPECT_EQ(duty_of(cluster, "c").error, "") << "the lack of a quorum is not a fault of one node";
}

TEST(VoterPlan, TwoNodesStayAtTwoVotersAndAreReportedDegraded) {
  World world(1, 2, 3);
  world.settle();
  EXPECT_EQ(world.answering(), 2U);
  EXPECT_EQ(next_step(world.cluster()).kind, Kind::none);
  EXPECT_FALSE(degraded(world.cluster()).empty());
  EXPECT_FALSE(may_stop(world.cluster(), "n0"));
}

}  // namespace
}  // namespace hansa::managed_etcd::plan_test
