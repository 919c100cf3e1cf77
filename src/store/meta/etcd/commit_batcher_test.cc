#include "store/meta/etcd/commit_batcher.h"

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/io/scope.h"
#include "store/meta/etcd/testing/store_fixture.h"

namespace hansa::meta::etcd::testing::commit_batcher_test {
namespace {

// Returns a commit that creates `key`, as a push does.
Commit creation_of(const std::string& key) {
  return {.operation = "op " + key, .compares = {{"tick", 0}, {key, 0}}, .puts = {{key, "v"}}, .deletes = {}};
}

TEST(CommitBatchRules, OnlyAdditionsOfContentShareRevision) {
  const auto shares_with = [](std::string key, Revision mod) {
    Commit commit = creation_of("link/app@1");
    commit.compares.push_back({key, mod});
    commit.puts.push_back({key, "v"});
    return may_share_revision(commit);
  };
  for (const char* key : {"manifest/app@2", "tag/app:v1", "push-guard/app", "repository/app"})
    EXPECT_TRUE(shares_with(key, 0)) << key;
  for (const char* key : {"event/1", "tick", "image-tombstone/app@2", "liveness/n1"})
    EXPECT_FALSE(shares_with(key, 0)) << key;
  EXPECT_FALSE(shares_with("repository/app", 7)) << "a blob DELETE writes the link and the delete guard";
  Commit removal = creation_of("link/app@1");
  removal.deletes.emplace_back("tag/app:v1");
  EXPECT_FALSE(may_share_revision(removal));
}

TEST(CommitBatchRules, DependentCommitsAreNotCombined) {
  const Commit link = creation_of("link/app@1");
  Commit mount = creation_of("link/other@1");
  EXPECT_TRUE(fits_transaction({&link, 1}, mount));
  mount.compares.push_back({"link/app@1", 0});
  EXPECT_FALSE(fits_transaction({&link, 1}, mount));
  EXPECT_FALSE(fits_transaction({&mount, 1}, link));
  Commit first = creation_of("manifest/app@1");
  Commit second = creation_of("manifest/app@2");
  for (Commit* push : {&first, &second}) push->puts.push_back({"push-guard/app", "v"});
  EXPECT_TRUE(fits_transaction({&first, 1}, second));
  EXPECT_TRUE(check_limits(combine_commits({first, second}, "both"))) << "the push guard is written once";
  second.compares.push_back({"push-guard/app", 0});
  EXPECT_FALSE(fits_transaction({&first, 1}, second));
}

TEST(CommitBatchRules, FullBatchIsWithinTheLimits) {
  struct Shape {
    std::size_t compares, puts, bytes;
  };
  for (const Shape shape : {Shape{7, 1, 10}, Shape{1, 6, 10}, Shape{1, 1, 30'000}}) {
    std::vector<Commit> batch;
    while (batch.size() <= max_writes) {
      Commit commit;
      const std::string key = "link/" + std::to_string(batch.size()) + "@";
      for (std::size_t i = 0; i < shape.compares; ++i) commit.compares.push_back({key + std::to_string(i), 0});
      for (std::size_t i = 0; i < shape.puts; ++i) {
        commit.puts.push_back({key + std::to_string(i), std::string(shape.bytes, 'v')});
      }
      if (!fits_transaction(batch, commit)) break;
      batch.push_back(std::move(commit));
    }
    EXPECT_GT(batch.size(), 10U);
    EXPECT_TRUE(check_limits(combine_commits(batch, "op")));
  }
}

class CommitBatchTest : public EtcdStoreTest {
 protected:
  io::Task<void> create(std::string key) {
    const auto outcome = co_await store_->commit(creation_of(key));
    outcomes_[key] = outcome.value();
  }
  // The first commit is sent at once, and the others wait for it.
  void begin_commits(int count) {
    for (int i = 0; i < count; ++i) scope_.spawn("commit", create("link/" + std::to_string(i)));
  }
  std::size_t count_of(CommitStatus status) const {
    std::size_t count = 0;
    for (const auto& [key, outcome] : outcomes_) count += outcome.status == status ? 1 : 0;
    return count;
  }

  io::TaskScope scope_{executor_};
  std::map<std::string, CommitOutcome> outcomes_;
};

TEST_F(CommitBatchTest, ConcurrentCommitsShareTransactionWithAnIdOfItsOwn) {
  start();
  begin_commits(10);
  run(scope_.join());
  EXPECT_EQ(count_of(CommitStatus::committed), 10U);
  std::set<Revision> revisions;
  for (const auto& [key, outcome] : outcomes_) {
    EXPECT_EQ(etcd_.state().keys.at("hansa/" + key).mod, outcome.revision);
    revisions.insert(outcome.revision);
  }
  EXPECT_EQ(revisions.size(), 2U);
  EXPECT_EQ(head_changes(get(head_key)), 10U) << "the commits share one writer record";
  EXPECT_FALSE(head_operation(get(head_key)).starts_with("op "));
  expect_view_matches_etcd();
  EXPECT_EQ(store_->health().resyncs, 0U);
}

TEST_F(CommitBatchTest, ConflictOfOneCommitDoesNotFailTheOthers) {
  start();
  committed("link/5", "earlier");
  begin_commits(10);
  run(scope_.join());
  EXPECT_EQ(outcomes_.at("link/5").status, CommitStatus::conflict);
  EXPECT_EQ(get("link/5"), "earlier");
  EXPECT_EQ(count_of(CommitStatus::committed), 9U);
}

TEST_F(CommitBatchTest, UnknownOutcomeReachesEveryCallerAndIsAppliedAtMostOnce) {
  start();
  begin_commits(10);
  ASSERT_TRUE(world_.run_until([this] { return etcd_.state().keys.contains("hansa/link/0"); }, 1s));
  etcd_.next_txn(sim::TxnFate::unknown_late);
  run(scope_.join());
  EXPECT_EQ(count_of(CommitStatus::unknown), 9U);
  // One caller submits its commit again before or after the transaction arrives.
  run(create("link/5"));
  world_.run_for(1min);
  EXPECT_EQ(etcd_.state().keys.at("hansa/link/5").version, 1U);
  EXPECT_EQ(etcd_.state().keys.contains("hansa/link/6"), outcomes_.at("link/5").status == CommitStatus::conflict);
}

}  // namespace
}  // namespace hansa::meta::etcd::testing::commit_batcher_test
