#include "store/meta/etcd/space.h"

#include <gtest/gtest.h>

#include "base/io/wait.h"
#include "store/meta/etcd/space_guard.h"
#include "store/meta/etcd/testing/store_fixture.h"

namespace hansa::meta::etcd::testing::space_test {
namespace {

using KeyNames = std::vector<std::string>;

Commit commit_that(const KeyNames& creates, const KeyNames& replaces, KeyNames deletes = {}) {
  Commit commit{.operation = "op", .compares = {}, .puts = {}, .deletes = std::move(deletes)};
  for (const KeyNames* keys : {&creates, &replaces}) {
    for (const std::string& key : *keys) {
      commit.compares.push_back({.key = key, .equals = keys == &creates ? 0U : 7U});
      commit.puts.push_back({.key = key, .value = "{}"});
    }
  }
  return commit;
}

SpaceState filled_to(std::uint64_t percent, bool managed = true) {
  return with_size({.quota = 100, .managed = managed}, {.file = percent, .used = percent, .revision = 42});
}

TEST(EtcdSpace, PurposeFollowsFromTheKeys) {
  EXPECT_EQ(purpose_of(commit_that({"link/a"}, {})), Purpose::addition);
  EXPECT_EQ(purpose_of(commit_that({"link/a", "repository/a"}, {})), Purpose::addition);
  EXPECT_EQ(purpose_of(commit_that({"link/a"}, {"repository/a"})), Purpose::deletion);
  EXPECT_EQ(purpose_of(commit_that({}, {}, {"link/a"})), Purpose::pruning);
  EXPECT_EQ(purpose_of(commit_that({}, {"repository/a"}, {"link/a"})), Purpose::cleanup);
  EXPECT_EQ(purpose_of(commit_that({"activity/1"}, {"manifest/a", "tag/a", "push-guard/a"})), Purpose::addition);
  EXPECT_EQ(purpose_of(commit_that({"image-tombstone/a", "activity/1"}, {"repository/a"}, {"manifest/a"})),
            Purpose::deletion);
  EXPECT_EQ(purpose_of(commit_that({"expired/a", "activity/1"}, {}, {"tag/a"})), Purpose::deletion);
  EXPECT_EQ(purpose_of(commit_that({"account/session/1", "account/user/u"}, {})), Purpose::routine);
  EXPECT_EQ(purpose_of(commit_that({}, {"liveness/n"})), Purpose::routine);
  EXPECT_EQ(purpose_of(commit_that({"pulls/n/1"}, {})), Purpose::update);
  EXPECT_EQ(purpose_of(commit_that({"activity/1"}, {"account/local-user/u"})), Purpose::update);
  EXPECT_EQ(purpose_of(commit_that({"activity/2"}, {"activity/1", "image-tombstone/a", "repository/a"})),
            Purpose::cleanup);
  EXPECT_EQ(purpose_of(commit_that({"image-tombstone/a"}, {"repository/a"}, {"manifest/a"})), Purpose::cleanup);
  EXPECT_EQ(purpose_of(commit_that({"liveness/n"}, {"node/n", "addresses"}, {"watermark/n"})), Purpose::membership);
  EXPECT_EQ(purpose_of(commit_that({}, {}, {"reader/b"})), Purpose::membership);
}

TEST(EtcdSpace, RemovalOfCoveredLinksLeavesSpaceForPushesUnlessHansaCompacts) {
  const auto prunes = [](bool managed, std::uint64_t used) {
    return has_space(with_size({.quota = 100, .managed = managed}, {.file = used, .used = used}), Purpose::pruning);
  };
  EXPECT_TRUE(prunes(false, 69));
  EXPECT_FALSE(prunes(false, 70));
  EXPECT_TRUE(prunes(true, 79));
  EXPECT_FALSE(prunes(true, 80));
}

TEST(EtcdSpace, EachStepOfTheWayOutLeavesSpaceForTheNext) {
  const std::pair<Purpose, std::uint64_t> limits[] = {{Purpose::addition, 80},
                                                      {Purpose::routine, 90},
                                                      {Purpose::deletion, 90},
                                                      {Purpose::update, 95},
                                                      {Purpose::cleanup, 95}};
  for (const auto& [purpose, limit] : limits) {
    EXPECT_TRUE(has_space(filled_to(limit - 1), purpose)) << limit;
    EXPECT_FALSE(has_space(filled_to(limit), purpose)) << limit;
  }
  EXPECT_TRUE(has_space(filled_to(99), Purpose::membership));
  EXPECT_TRUE(with_size(filled_to(80), {.used = 78}).full);
  EXPECT_FALSE(with_size(filled_to(80), {.used = 77}).full);
  EXPECT_TRUE(with_size(filled_to(10), {.used = 10, .no_space = true}).full);
}

TEST(EtcdSpace, FreePagesCountOnlyIfTheFileIsCloseToTheQuota) {
  StatusReply status;
  status.db_in_use = 30;
  status.db_size = 94;
  EXPECT_EQ(database_size(status, 100).used, 30U);
  status.db_size = 95;
  EXPECT_EQ(database_size(status, 100).used, 95U);
}

TEST(EtcdSpace, MessageAdvisesOnlyWhatStillWorks) {
  EXPECT_EQ(space_problem(filled_to(59)), "");
  EXPECT_TRUE(space_problem(filled_to(60)).contains("delete images"));
  EXPECT_FALSE(space_problem(filled_to(90)).contains("delete images"));
  EXPECT_TRUE(space_problem(filled_to(90)).contains("purge"));
  EXPECT_FALSE(space_problem(filled_to(95)).contains("purge"));
  EXPECT_TRUE(space_problem(filled_to(95, false)).contains(" 42`"));
}

class SpaceGuardTest : public EtcdStoreTest {
 protected:
  io::Task<Result<StatusReply>> read_status() {
    StatusReply status;
    status.db_size = compacted_at_ && clock_.monotonic() >= *compacted_at_ ? 1 : bytes_;
    co_return status;
  }
  const Commit deletion_ = commit_that({"activity/1"}, {}, {"tag/a"});
  std::uint64_t bytes_ = 0;
  std::optional<io::MonotonicTime> compacted_at_;
  SpaceGuard guard_{clock_, log_, {.quota = 1'000'000, .managed = true}, [this] { return read_status(); }};
};

TEST_F(SpaceGuardTest, BurstOfDeletesStopsAtItsLimitAndWaitsForACompaction) {
  const io::MonotonicTime began = clock_.monotonic();
  while (bytes_ < 1'000'000 && run(guard_.admit(deletion_, 1))) bytes_ += 500;
  EXPECT_GE(bytes_, 900'000U);
  EXPECT_LE(bytes_, 910'000U);
  EXPECT_GE(clock_.monotonic() - began, max_wait_for_space);

  compacted_at_ = clock_.monotonic() + max_wait_for_space / 2;
  EXPECT_EQ(run(guard_.admit(commit_that({"link/a"}, {}), 1)).error().cause, ErrorCause::metadata_full);
  EXPECT_TRUE(run(guard_.admit(deletion_, 1)));
}

}  // namespace
}  // namespace hansa::meta::etcd::testing::space_test
