// Tests of the decisions about dropping replicas and about full disks. sim/placement_test.cc runs them on members.
#include "cluster/placement/surplus_dropper.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "cluster/placement/placement_service.h"
#include "cluster/placement/surplus_replicas.h"

namespace hansa::cluster::drop_rule_test {
namespace {

oci::Digest digest_of_text(std::string_view text) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text));
}

// Two of three members store the blob, and both have confirmed it in tick 5.
class DropRule : public ::testing::Test {
 protected:
  DropRule() {
    layout.members = {"a", "b", "c"};
    layout.replicas = 2;
    for (const std::string& id : layout.members) {
      MemberState& member = members.emplace_back();
      member.id = io::NodeId(id);
      member.record.disk = "disk-" + id;
      if (catalog::Placement(layout).assigns(id, blob)) {
        confirmations.push_back({id, member.record.disk, 5});
      } else {
        outsider = id;
      }
    }
  }
  bool allows(const std::string& self, catalog::TickNumber tick = 5) const {
    return may_drop(catalog::Placement(layout), MemberList(members), self, blob, confirmations, tick);
  }

  const oci::Digest blob = digest_of_text("blob");
  catalog::ClusterLayout layout;
  std::vector<MemberState> members;
  std::vector<catalog::ReplicaReceipt> confirmations;
  std::string outsider;
};

TEST_F(DropRule, OnlyAMemberOutsideThePlacementDrops) {
  EXPECT_TRUE(allows(outsider));
  EXPECT_FALSE(allows(confirmations[0].node));
  EXPECT_FALSE(allows("not in the layout"));
  layout.replicas = catalog::all_replicas;
  EXPECT_FALSE(allows(outsider));
}

TEST_F(DropRule, EachMemberOfThePlacementMustConfirm) {
  confirmations[1] = confirmations[0];
  confirmations.push_back({outsider, "disk-" + outsider, 5});
  EXPECT_FALSE(allows(outsider));
}

TEST_F(DropRule, ConfirmationMustOutlastTheOwnReceipts) {
  EXPECT_FALSE(allows(outsider, 6));
}

TEST_F(DropRule, ConfirmationOfAnotherDiskDoesNotCount) {
  confirmations[0].disk = "a copy";
  EXPECT_FALSE(allows(outsider));
}

TEST_F(DropRule, ConfirmationOfADrainingMemberDoesNotCount) {
  for (MemberState& member : members) {
    if (member.id.value() == confirmations[0].node) member.record.state = catalog::NodeState::draining;
  }
  EXPECT_FALSE(allows(outsider));
}

TEST_F(DropRule, SubstituteCountsOnlyWhileTheMemberIsFull) {
  layout.members.emplace_back("d");
  members.emplace_back().id = io::NodeId("d");
  const catalog::Placement placement(layout);
  const std::string full = placement.members_of(blob).front();
  const auto substitutes = placement.members_of(blob, {full});
  confirmations.clear();
  for (MemberState& member : members) {
    const std::string& id = member.id.value();
    if (catalog::lists_member(substitutes, id)) {
      confirmations.push_back({id, member.record.disk, 5});
    } else if (id != full) {
      outsider = id;
    }
  }
  EXPECT_FALSE(allows(outsider));
  for (MemberState& member : members) member.load.full = member.id.value() == full;
  EXPECT_TRUE(allows(outsider));
  EXPECT_FALSE(allows(substitutes.back()));
}

TEST_F(DropRule, FullMemberKeepsTheOnlyReplicaOfASecondZone) {
  layout.members = {"a", "b", "c", "d"};
  members.emplace_back().id = io::NodeId("d");
  for (MemberState& member : members) {
    member.load.full = member.id.value() >= "c";
    layout.attributes[member.id.value()].zone = member.load.full ? "east" : "west";
  }
  EXPECT_TRUE(substitute_placement(catalog::Placement(layout), MemberList(members), "c", blob).empty());
}

TEST(SurplusReplicasTest, NewReceiptInvalidatesARunningAttempt) {
  SurplusReplicas surplus;
  const io::MonotonicTime now;
  surplus.add({.digest = digest_of_text("a"), .size = 3}, now);
  const auto attempt = surplus.due(now, 10).at(0);
  EXPECT_TRUE(surplus.is_current(attempt));
  surplus.add({.digest = digest_of_text("a")}, now + std::chrono::seconds(1));
  EXPECT_FALSE(surplus.is_current(attempt));
  surplus.remove(attempt);
  EXPECT_EQ(surplus.totals().bytes, 3U);
  EXPECT_TRUE(surplus.due(now, 10).empty());
}

TEST(SurplusReplicasTest, FilesThatCannotBeDroppedMakeSpaceForOthers) {
  SurplusReplicas surplus(2);
  io::MonotonicTime now;
  for (const char* text : {"a", "b", "c"}) surplus.add({.digest = digest_of_text(text), .size = 1}, now);
  EXPECT_EQ(surplus.totals().blobs, 2U);
  EXPECT_TRUE(surplus.take_incomplete());
  for (int round = 0; round < 10 && !surplus.wait_for_space(); ++round, now = now + max_drop_retry_delay) {
    for (const auto& attempt : surplus.due(now, 10)) surplus.postpone(attempt, now);
  }
  EXPECT_EQ(surplus.totals().bytes, 0U);
  EXPECT_TRUE(surplus.take_incomplete()) << "a later listing must find them again";
}

TEST(FreeSpaceTest, ReserveDependsOnTheSizeOfTheDisk) {
  EXPECT_TRUE(is_disk_full({.total = 1000 * GiB, .available = 19 * GiB}, 0, false));
  EXPECT_FALSE(is_disk_full({.total = 1000 * GiB, .available = 21 * GiB}, 0, false));
  EXPECT_TRUE(is_disk_full({.total = 1000 * GiB, .available = 21 * GiB}, 0, true));
  EXPECT_TRUE(is_disk_full({.total = 10 * GiB, .available = 900 * MiB}, 0, false));
  EXPECT_FALSE(is_disk_full({.total = 90 * MiB, .available = 31 * MiB}, 0, false));
  EXPECT_FALSE(is_disk_full({.total = 1000 * GiB, .available = 2 * GiB}, 1 * GiB, true));
}

}  // namespace
}  // namespace hansa::cluster::drop_rule_test
