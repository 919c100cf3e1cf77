#include "cluster/status/readiness.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <vector>

#include "cluster/status/ability_tracker.h"

namespace hansa::cluster::readiness_test {
namespace {

using namespace std::chrono_literals;
using Callback = PeerEvidence::Callback;

// Returns a ready node whose faults began 10 s ago, and which proved its other abilities `proof_age` ago.
Condition condition_with(std::initializer_list<Ability> faults, io::Duration proof_age = 1s) {
  Condition condition{.ready = true};
  for (const Ability ability : {Ability::write_view, Ability::commit})
    condition.abilities[ability] = {.age = proof_age};
  for (const Ability ability : faults) condition.abilities[ability] = {.error = "broken", .age = 10s};
  return condition;
}

std::vector<PeerEvidence> peer_with(Condition condition, Callback callback = Callback::succeeded, bool reaches = true) {
  return {PeerEvidence{.condition = std::move(condition), .callback = callback, .reaches_others = reaches}};
}

TEST(Readiness, FaultCountsOnlyWhileAReadyPeerDoesBetter) {
  const Condition own = condition_with({Ability::commit});
  EXPECT_EQ(unready_reason(own, peer_with(condition_with({}))), "cannot change the metadata");
  EXPECT_EQ(unready_reason(own, {}), "");
  EXPECT_EQ(unready_reason(own, peer_with(own)), "");
  EXPECT_EQ(unready_reason(own, peer_with(condition_with({Ability::write_view}))), "");
  EXPECT_NE(unready_reason(condition_with({Ability::commit, Ability::write_view}), peer_with(own)), "");
  Condition draining = condition_with({});
  draining.ready = false;
  EXPECT_EQ(unready_reason(own, peer_with(draining)), "");
}

TEST(Readiness, PeerThatHasNotProbedSinceTheFaultIsNoEvidenceAndProbes) {
  const Condition own = condition_with({Ability::commit});
  const Condition idle = condition_with({}, 30s);
  EXPECT_EQ(unready_reason(own, peer_with(idle)), "");
  EXPECT_TRUE(is_proof_wanted(Ability::commit, idle, peer_with(own)));
  EXPECT_FALSE(is_proof_wanted(Ability::write_view, idle, peer_with(own)));
  EXPECT_FALSE(is_proof_wanted(Ability::commit, condition_with({}), peer_with(own)));
}

TEST(Readiness, FirstReadinessWaitsForPeersThatCanCallOthers) {
  const Condition well = condition_with({});
  EXPECT_EQ(first_unready_reason(well, peer_with(well), 0s), "");
  EXPECT_NE(first_unready_reason(well, peer_with(well, Callback::failed), 1h), "");
  EXPECT_NE(first_unready_reason(well, peer_with(well, Callback::pending, false), 0s), "");
  EXPECT_EQ(first_unready_reason(well, peer_with(well, Callback::failed, false), isolated_peer_wait), "");
  EXPECT_EQ(first_unready_reason(well, peer_with(condition_with({Ability::write_view}), Callback::pending), 0s), "");
  EXPECT_EQ(first_unready_reason(well, peer_with({}, Callback::unknown, false), 0s), "");
}

TEST(Readiness, OnePeerWithABadNetworkCausesNoFault) {
  auto peers = peer_with({}, Callback::failed);
  EXPECT_NE(callback_error(peers), "");
  peers.push_back(peer_with({}).front());
  EXPECT_EQ(callback_error(peers), "");
}

TEST(Condition, SurvivesItsEncodingAndIgnoresUnknownFields) {
  nlohmann::json json = encode_condition(condition_with({Ability::commit}));
  json["abilities"]["later"] = 7;
  const Condition decoded = decode_condition(nlohmann::json::parse(json.dump()));
  EXPECT_TRUE(decoded.ready && decoded.lacks(Ability::commit) && decoded.can_store());
  EXPECT_EQ(decoded.abilities.at(Ability::commit).age, 10s);
}

TEST(AbilityTracker, CountsRunningTimeAndProbesUntilItRecovers) {
  io::MonotonicTime now;
  AbilityTracker tracker({.interval = 40s, .proved_by_start = true}, now);
  tracker.advance(reprobe_after, now, {});
  EXPECT_FALSE(tracker.is_due(false));
  tracker.advance(0s, now, {.begun = 1, .failed = 1});
  ASSERT_TRUE(tracker.is_due(false));
  tracker.begin_probe(now);
  now = now + 1h;  // The process was paused.
  tracker.end_probe("timeout", now);
  tracker.advance(reprobe_after, now, {.begun = 1, .failed = 1});
  EXPECT_EQ(tracker.state(now).error, "");
  EXPECT_TRUE(tracker.state(now).in_doubt && tracker.is_due(false));
  tracker.advance(fault_after, now, {.begun = 1, .failed = 1});
  EXPECT_EQ(tracker.state(now).error, "timeout");
  tracker.begin_probe(now);
  tracker.end_probe("", now);
  EXPECT_EQ(tracker.state(now).error, "");
}

TEST(AbilityTracker, ProbeThatHangsBecomesAFault) {
  const io::MonotonicTime now;
  const ProbeSchedule schedule{.interval = 5s};
  AbilityTracker tracker(schedule, now);
  tracker.begin_probe(now);
  tracker.advance(schedule.timeout, now, {});
  tracker.advance(fault_after, now, {});
  EXPECT_NE(tracker.state(now).error, "");
}

}  // namespace
}  // namespace hansa::cluster::readiness_test
