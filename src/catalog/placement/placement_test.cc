// Tests of the placement function and of the planners for layouts with a number of replicas.
#include "catalog/placement/placement.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "catalog/plan/member_plan.h"
#include "catalog/plan/placement_plan.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::placement_test {
namespace {

using Ids = std::vector<std::string>;

constexpr int sampled_blobs = 6000;

// Member i is named "m<i>".
ClusterLayout layout_of(std::uint64_t replicas, const std::vector<MemberAttributes>& members) {
  ClusterLayout layout;
  layout.number = 7;
  layout.replicas = replicas;
  for (const MemberAttributes& attributes : members) {
    layout.members.push_back("m" + std::to_string(layout.members.size()));
    layout.attributes[layout.members.back()] = attributes;
  }
  return layout;
}

oci::Digest sampled(int n) {
  return testing::digest(std::to_string(n));
}

// Returns the fraction of the blobs that each member stores.
std::map<std::string, double> shares_of(const ClusterLayout& layout) {
  const Placement placement(layout);
  std::map<std::string, double> shares;
  for (int n = 0; n < sampled_blobs; ++n) {
    for (const std::string& id : placement.members_of(sampled(n))) shares[id] += 1.0 / sampled_blobs;
  }
  return shares;
}

// A change of these results would make members of different versions disagree, so it needs a new format.
TEST(PlacementTest, ResultsNeverChange) {
  const Placement placement(layout_of(3, {{"a", 100}, {"a", 250}, {"b", 100}, {"b", 7}, {"", 100}, {"", 60}}));
  std::string all;
  for (int n = 0; n < 1000; ++n) {
    for (const std::string& id : placement.members_of(sampled(n))) all += id;
  }
  EXPECT_EQ(testing::digest(all).hex(), "220381f3eb6ab30152cd202d0b5d0fb472d8d44ed48ab73af5a17fc80fad2506");
}

TEST(PlacementTest, SharesFollowTheWeightsWithinAZone) {
  const auto shares = shares_of(layout_of(2, {{"a", 100}, {"a", 300}, {"b", 1}, {"b", 1}, {"b", 2}}));
  const std::map<std::string, double> expected = {{"m0", 0.25}, {"m1", 0.75}, {"m2", 0.25}, {"m3", 0.25}, {"m4", 0.5}};
  for (const auto& [id, share] : expected) EXPECT_NEAR(shares.at(id), share, 0.02) << id;
}

TEST(PlacementTest, EqualMembersWithoutZonesHaveEqualShares) {
  const auto shares = shares_of(layout_of(3, std::vector<MemberAttributes>(12)));
  ASSERT_EQ(shares.size(), 12U);
  for (const auto& [id, share] : shares) EXPECT_NEAR(share, 0.25, 0.02) << id;
}

TEST(PlacementTest, EveryZoneHasAReplicaBeforeAnyHasTwo) {
  const auto shares = shares_of(layout_of(3, {{"a", max_weight}, {"a", max_weight}, {"a", max_weight}, {"b", 1}}));
  EXPECT_NEAR(shares.at("m3"), 1, 1e-6);
}

TEST(PlacementTest, JoinMovesReplicasOnlyToTheNewMember) {
  std::vector<MemberAttributes> members = {{"a", 100}, {"a", 200}, {"b", 100}, {"b", 50}, {"c", 100}, {"c", 100}};
  for (const std::uint64_t replicas : {2U, 3U, 5U}) {
    for (const char* zone : {"a", "d", ""}) {
      const Placement before(layout_of(replicas, members));
      members.push_back({zone, 100});
      const Placement after(layout_of(replicas, members));
      members.pop_back();
      for (int n = 0; n < 300; ++n) {
        const Ids now = after.members_of(sampled(n));
        ASSERT_EQ(std::set(now.begin(), now.end()).size(), replicas);
        for (const std::string& id : now) ASSERT_TRUE(id == "m6" || before.assigns(id, sampled(n)));
      }
    }
  }
}

TEST(PlacementTest, WatermarkCountsOnlyForAssignedBlobsOfItsLayout) {
  ClusterLayout layout = layout_of(2, std::vector<MemberAttributes>(3));
  layout.previous = layout.members;
  layout.planned_at = 50;
  const Placement placement(layout);
  const oci::Digest digest = sampled(1);
  const NodeRecord node;
  ReplicationWatermark watermark;
  watermark.at[layout.number] = 100;
  for (const std::string& id : layout.members) {
    const bool assigned = placement.assigns(id, digest);
    EXPECT_EQ(watermark_covers(id, node, watermark, layout, digest, 10), assigned);
    EXPECT_EQ(placement.holding(id, node, &watermark, digest, 10), assigned ? Holding::certain : Holding::unlikely);
  }
  const std::string id = placement.members_of(digest).front();
  watermark.at = {{layout.number - 1, 100}};
  EXPECT_EQ(placement.holding(id, node, &watermark, digest, 10), Holding::likely);
  EXPECT_EQ(placement.holding(id, node, &watermark, digest, 60), Holding::assigned) << "pushed after the change";
  watermark.exceptions = {digest};
  EXPECT_EQ(placement.holding(id, node, &watermark, digest, 10), Holding::unlikely);
}

TEST(PlacementTest, ProblemsNameWhatIsLacking) {
  const auto problem = [](std::uint64_t replicas, const std::vector<MemberAttributes>& members) {
    const auto problems = placement_problems(layout_of(replicas, members));
    return problems.empty() ? "" : problems.front();
  };
  EXPECT_EQ(problem(3, {{"a"}, {"b"}, {"c"}}), "");
  EXPECT_EQ(problem(3, {{}, {}, {}}), "");
  EXPECT_EQ(problem(all_replicas, {{"a"}, {}}), "");
  EXPECT_TRUE(problem(3, {{"a"}, {"b"}}).contains("add members"));
  EXPECT_TRUE(problem(3, {{"a"}, {"b"}, {"b"}}).contains("only 2 zones"));
  EXPECT_TRUE(problem(2, {{"a"}, {"b"}, {}}).contains("member m2 has no zone"));
}

// Starts with member n1, which has no zone.
class PlacedLayouts : public ::testing::Test {
 protected:
  void SetUp() override { start("n1", ""); }

  void start(const std::string& id, const std::string& zone) {
    NodeRecord record = fixture.node_record();
    record.attributes.zone = zone;
    fixture.must([=](const Planning& p) { return plan_node_start(p, id, record); });
  }
  void stop(const std::string& id) {
    fixture.must([id](const Planning& p) -> Result<Plan> {
      return Plan{meta::Commit{p.operation, {}, {}, {keys::alive(id)}}, std::nullopt};
    });
  }
  static Planner setting(std::uint64_t replicas, TooFewMembers too_few = TooFewMembers::refuse) {
    return [=](const Planning& p) { return plan_set_replicas(p, replicas, too_few); };
  }
  static Planner draining(const std::string& id) {
    return [id](const Planning& p) { return plan_drain(p, id); };
  }
  Ids change(const std::set<std::string>& lost = {}) {
    fixture.must([lost](const Planning& p) { return plan_layout_change(p, {"task/absent", 0}, lost); });
    return layout().members;
  }
  // Forms a cluster in which member n<i> has the i-th zone.
  void form(std::uint64_t replicas, const std::vector<std::string>& zones) {
    fixture.must(setting(replicas, TooFewMembers::accept));
    stop("n1");
    for (std::size_t i = 0; i < zones.size(); ++i) start("n" + std::to_string(i + 1), zones[i]);
    ASSERT_EQ(change().size(), zones.size()) << "all members join in one change";
  }
  Planner linking(const Ids& on) {
    LinkUpload upload{testing::name("app"), sampled(1), 1, {}};
    for (const std::string& id : on) upload.receipts.push_back({id, "disk-1", fixture.catalog->newest_tick()});
    return [upload](const Planning& p) { return plan_link(p, upload); };
  }
  ClusterLayout layout() { return fixture.now().layout().value()->record; }

  testing::Fixture fixture;
};

TEST_F(PlacedLayouts, NumberOfReplicasMustBePossible) {
  form(2, {"", "", ""});
  EXPECT_EQ(fixture.refusal(setting(1)), ErrorCode::invalid);
  EXPECT_EQ(fixture.refusal(setting(max_replicas + 1, TooFewMembers::accept)), ErrorCode::invalid);
  EXPECT_EQ(fixture.refusal(setting(4)), ErrorCode::precondition);
  fixture.must(setting(3));
  EXPECT_EQ(layout().previous_replicas, 2U);
  EXPECT_EQ(layout().assigned_since, layout().number);
  EXPECT_EQ(fixture.refusal(draining("n1")), ErrorCode::referenced);
}

TEST_F(PlacedLayouts, ChangedZoneCausesOneNewLayout) {
  form(2, {"a", "b"});
  const std::uint64_t number = layout().number;
  stop("n2");
  start("n2", "c");
  change();
  change();
  EXPECT_EQ(layout().number, number + 1);
  EXPECT_EQ(layout().attributes.at("n2").zone, "c");
  EXPECT_EQ(layout().previous_attributes.at("n2").zone, "b");
}

TEST_F(PlacedLayouts, ReceiptsMustSpanTwoZonesWhileTwoAreActive) {
  form(2, {"a", "a", "b"});
  EXPECT_EQ(fixture.refusal(linking({"n1", "n2"})), ErrorCode::conflict);
  fixture.must(linking({"n1", "n3"}));
  fixture.must(draining("n3"));
  fixture.must(linking({"n1", "n2"}));
}

TEST_F(PlacedLayouts, LostMemberLeavesOnlyIfEnoughMembersAndZonesRemain) {
  form(2, {"a", "a", "a", "b"});
  EXPECT_EQ(change({"n1"}).size(), 4U) << "it is alive";
  for (const char* id : {"n1", "n4"}) stop(id);
  start("n5", "a");
  EXPECT_EQ(change({"n1", "n4"}), (Ids{"n2", "n3", "n4", "n5"}));
  fixture.must(setting(4));
  stop("n2");
  EXPECT_EQ(change({"n2"}).size(), 4U);
  start("n1", "a");
  EXPECT_EQ(change({"n2"}), (Ids{"n1", "n3", "n4", "n5"}));
}

TEST_F(PlacedLayouts, WriteQuorumStaysWhileALostMemberIsNotForgotten) {
  form(2, {"", "", ""});
  for (const char* id : {"n2", "n3"}) stop(id);
  ASSERT_EQ(change({"n3"}), (Ids{"n1", "n2"}));
  fixture.must([](const Planning& p) { return plan_forget(p, "n2"); });
  EXPECT_EQ(change({"n3"}), (Ids{"n1", "n3"}));
  EXPECT_EQ(layout().write_copies, 2U);
}

}  // namespace
}  // namespace hansa::catalog::placement_test
