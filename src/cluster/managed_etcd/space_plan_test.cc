#include "cluster/managed_etcd/space_plan.h"

#include <gtest/gtest.h>

namespace hansa::managed_etcd::space_plan_test {
namespace {

bool is_due_at(std::uint64_t percent, const LastReclaim& last) {
  return is_compaction_due({.file = percent, .used = percent}, 100, last);
}

std::vector<VoterSize> voters_of_size(std::uint64_t file, std::uint64_t used) {
  std::vector<VoterSize> voters;
  for (const std::string name : {"a", "b", "c"}) {
    voters.push_back(
        {.endpoint = name, .responding = true, .leader = name == "a", .size = {.file = file, .used = used}});
  }
  return voters;
}

TEST(SpacePlan, CompactsBeforeOldValuesReachAThreshold) {
  EXPECT_FALSE(is_due_at(49, {.age = idle_reclaim_pause, .removals = true}));
  EXPECT_TRUE(is_due_at(50, {.used = 10}));
  EXPECT_TRUE(is_due_at(56, {.used = 52}));
  EXPECT_FALSE(is_due_at(71, {.used = 64}));
  EXPECT_TRUE(is_due_at(72, {.used = 64}));
  EXPECT_FALSE(is_due_at(86, {.used = 85}));
  EXPECT_TRUE(is_due_at(87, {.used = 85}));
}

TEST(SpacePlan, CompactsSoonAfterRemovalsButLeavesLiveDataAlone) {
  EXPECT_FALSE(is_due_at(80, {.used = 80, .age = max_reclaim_pause}));
  EXPECT_TRUE(is_due_at(80, {.used = 80, .age = idle_reclaim_pause}));
  EXPECT_TRUE(is_due_at(80, {.used = 80, .age = min_reclaim_pause, .removals = true}));
  EXPECT_FALSE(is_due_at(80, {.used = 80, .took = min_reclaim_pause, .age = min_reclaim_pause, .removals = true}));
  EXPECT_FALSE(is_due_at(70, {.used = 70, .age = max_reclaim_pause, .removals = true}));
  EXPECT_TRUE(is_due_at(70, {.used = 70, .freed = 10, .age = max_reclaim_pause, .removals = true}));
}

TEST(SpacePlan, DefragmentsLargeOrHalfEmptyFilesWithTheLeaderLast) {
  const std::vector<std::string> all = {"b", "c", "a"};
  EXPECT_EQ(voters_to_defragment(voters_of_size(70, 69), 100, true), all);
  EXPECT_EQ(voters_to_defragment(voters_of_size(60, 20), 100, false), all);
  EXPECT_TRUE(voters_to_defragment(voters_of_size(69, 50), 100, true).empty());
  EXPECT_TRUE(voters_to_defragment(voters_of_size(90, 80), 100, false).empty());
}

TEST(SpacePlan, PausesASecondVoterOnlyIfWritesHaveStopped) {
  auto voters = voters_of_size(94, 10);
  EXPECT_TRUE(may_pause_voter(voters, 100, {}));
  voters.back() = {.endpoint = "c"};
  EXPECT_FALSE(may_pause_voter(voters, 100, std::chrono::hours(1)));
  voters.front().size.file = 95;
  EXPECT_FALSE(may_pause_voter(voters, 100, std::chrono::seconds(30)));
  EXPECT_TRUE(may_pause_voter(voters, 100, std::chrono::hours(1)));
}

TEST(SpacePlan, DisarmsOnceMembersCanRegister) {
  EXPECT_TRUE(may_disarm({.file = 97, .no_space = true}, 100));
  EXPECT_FALSE(may_disarm({.file = 98, .no_space = true}, 100));
  EXPECT_FALSE(may_disarm({.file = 10}, 100));
}

TEST(KeptSnapshots, AreFewerForALargeDatabase) {
  EXPECT_EQ(snapshots_to_keep(0), 24U);
  EXPECT_EQ(snapshots_to_keep(600 * MiB), 24U);
  EXPECT_EQ(snapshots_to_keep(4 * GiB), 4U);
  EXPECT_EQ(snapshots_to_keep(20 * GiB), 2U);
}

}  // namespace
}  // namespace hansa::managed_etcd::space_plan_test
