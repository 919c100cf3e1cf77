// Tests running stores on a bucket that begins to ignore the condition of a create.
#include <gmock/gmock.h>

#include <list>

#include "store/meta/log/testing/log_cluster.h"

namespace hansa::meta::log::testing::guard_test {
namespace {

using ::testing::HasSubstr;

bool is_acknowledged(const Result<CommitOutcome>& outcome) {
  return outcome && outcome->status == CommitStatus::committed;
}

class ChangingStore : public LogCluster {
 protected:
  void SetUp() override {
    ASSERT_TRUE(a.start());
    ASSERT_TRUE(b.start());
    a.get("k");
  }
  ~ChangingStore() override { bucket.before = bucket.after = nullptr; }
  void set_ceph_versioning(bool on) { bucket.versioning = bucket.ignores_conditions = on; }
  static Result<CommitOutcome> try_put(TestNode& node, const std::string& key) {
    return node.run(node.store->commit(put_commit(key, "x")));
  }
  // Starts `c` like a node that serves reads before it joins.
  void start_reader() {
    c.options.joins_later = true;
    ASSERT_TRUE(c.start());
  }
  void expect_writes_to_resume() {
    set_ceph_versioning(false);
    world.run_for(70s);
    a.put("after", "a");
    b.put("after", "b");
    EXPECT_EQ(a.get("after").version, 2U);
    for (const TestNode* node : {&a, &b}) EXPECT_EQ(node->store->status().damage, "");
  }
};

TEST_F(ChangingStore, FirstWritesOfTwoNodesAreNeitherAcknowledgedNorAppliedAndWritesResume) {
  a.put("before", "x");
  b.get("before");
  set_ceph_versioning(true);
  BackgroundCommit first(a, put_commit("a", "x"));
  BackgroundCommit second(b, put_commit("b", "x"));
  EXPECT_FALSE(is_acknowledged(first.wait()));
  EXPECT_FALSE(is_acknowledged(second.wait()));
  world.run_for(10min);
  for (TestNode* node : {&a, &b}) {
    EXPECT_THAT(try_put(*node, "refused").error().message, HasSubstr("suspend versioning"));
    EXPECT_EQ(node->get("before").value, "x");
    EXPECT_EQ(node->get("a").version + node->get("b").version, 0U);
  }
  expect_writes_to_resume();
}

TEST_F(ChangingStore, EntryThatAPeerReplacesJustAfterTheSwitchSurvivesItsWriter) {
  b.get("k");
  a.put("acknowledged", "x");
  const std::string key = key_of(Series::entry, a.store->status().entry);
  const io::SharedBytes original = bucket.objects.at(key);
  bucket.objects.erase(key);  // Hides the entry from the reads that precede the create.
  a.items.outage = ErrorCode::unavailable;
  a.stop();
  set_ceph_versioning(true);
  bucket.before = [&](std::string operation, std::string name) -> io::Task<Result<void>> {
    if (operation == "create" && name == key) bucket.objects.try_emplace(key, original);
    co_return {};
  };
  EXPECT_FALSE(is_acknowledged(try_put(b, "replacing")));
  EXPECT_EQ(b.get("acknowledged").value, "x");
  EXPECT_EQ(*bucket.objects.at(key), *original);
  start_reader();
  EXPECT_EQ(c.get("acknowledged").value, "x");
  EXPECT_EQ(c.get("replacing").version, 0U);
}

TEST_F(ChangingStore, NodeThatHasBeenIdleReadsTheSlotBeforeItWrites) {
  world.run_for(2s);
  a.put("acknowledged", "x");
  bucket.ignores_conditions = true;
  b.put("later", "x");
  EXPECT_EQ(b.get("acknowledged").value, "x");
}

TEST_F(ChangingStore, NewNodeRecoversAnEntryWhoseReplacerHasCrashed) {
  a.put("acknowledged", "x");
  set_ceph_versioning(true);
  ASSERT_TRUE(b.run(b.items.real.create({Series::entry, a.store->status().entry}, io::share_bytes("other"))));
  start_reader();
  EXPECT_EQ(c.get("acknowledged").value, "x");
}

TEST_F(ChangingStore, NodesWaitForThePermissionToRecoverAReplacedEntry) {
  a.put("acknowledged", "x");
  const ItemName last{Series::entry, a.store->status().entry};
  a.items.outage = ErrorCode::unavailable;
  a.stop();
  set_ceph_versioning(true);
  bucket.denies_versions = true;
  ASSERT_TRUE(b.run(b.items.real.create(last, io::share_bytes("other"))));
  EXPECT_FALSE(is_acknowledged(try_put(b, "k")));
  set_ceph_versioning(false);
  world.run_for(70s);
  EXPECT_FALSE(is_acknowledged(try_put(b, "k")));
  c.store = Store::open(c.ports(), c.options, {}).value();
  world.run_for(70s);
  EXPECT_FALSE(c.store->health().passed_once);
  bucket.denies_versions = false;
  world.run_for(70s);
  ASSERT_TRUE(c.run(c.store->ready()));
  for (TestNode* node : {&b, &c}) {
    EXPECT_EQ(node->get("acknowledged").value, "x");
    EXPECT_EQ(node->store->status().damage, "");
  }
}

TEST_F(ChangingStore, SuspendedVersioningOfASoundStoreNeedsNoPermissionForVersions) {
  bucket.versioning = bucket.denies_versions = true;
  a.put("k", "1");
  a.put("k", "2");
  bucket.versioning = false;
  start_reader();
  EXPECT_EQ(c.get("k").value, "2");
  b.put("k", "3");
}

TEST_F(ChangingStore, WriteDuringABriefSwitchReplacesNothing) {
  b.get("k");
  a.put("acknowledged", "x");
  set_ceph_versioning(true);
  bucket.after = [this](std::string operation, std::string) -> io::Task<Result<void>> {
    if (operation == "create") set_ceph_versioning(false);
    co_return {};
  };
  b.put("later", "x");
  EXPECT_EQ(b.get("acknowledged").value, "x");
  EXPECT_EQ(a.get("later").value, "x");
}

TEST_F(ChangingStore, WriteWhoseAnswerIsLostIsNotAcknowledgedFromARead) {
  set_ceph_versioning(true);
  bucket.after = [](std::string operation, std::string key) -> io::Task<Result<void>> {
    if (operation == "create" && key.contains("/entry/")) co_return make_error(ErrorCode::timeout, "no answer");
    co_return {};
  };
  EXPECT_FALSE(is_acknowledged(try_put(a, "k")));
  EXPECT_EQ(a.get("k").version, 0U);
}

TEST_F(ChangingStore, VersioningThatKeepsTheConditionCostsOneTest) {
  bucket.versioning = true;
  a.put("k", "1");
  EXPECT_EQ(b.get("k").value, "1");
  a.put("k", "2");
  bucket.requests.clear();
  a.put("k", "3");
  EXPECT_EQ(bucket.requests, (std::map<std::string, std::size_t>{{"create", 1}, {"get", 1}}));
  expect_writes_to_resume();
  EXPECT_EQ(count("log/probe/"), 0U);
}

TEST_F(ChangingStore, StoreThatChangesWithoutASignIsFoundByThePeriodicCheck) {
  connect();
  bucket.ignores_conditions = true;
  world.run_for(3min);
  for (TestNode* node : {&a, &b}) EXPECT_THAT(try_put(*node, "k").error().message, HasSubstr("a second write"));
  expect_writes_to_resume();
}

TEST_F(ChangingStore, ThrottledOrSilentTestsStopNoWrite) {
  for (const ErrorCode code : {ErrorCode::unavailable, ErrorCode::timeout}) {
    int refused = 0;
    bucket.before = [&](std::string operation, std::string key) -> io::Task<Result<void>> {
      if (operation != "create" || key.contains("/entry/")) co_return {};
      ++refused;
      co_return make_error(code, "not now");
    };
    for (int i = 0; i < 10; ++i, world.run_for(30s)) a.put("k", "x");
    EXPECT_GT(refused, 0);
    bucket.before = nullptr;
  }
}

TEST_F(ChangingStore, ChangeThatCannotBeTestedIsNotAcknowledged) {
  bucket.versioning = true;
  bucket.before = [](std::string, std::string key) -> io::Task<Result<void>> {
    if (key.contains("/probe/")) co_return make_error(ErrorCode::unavailable, "slow down");
    co_return {};
  };
  EXPECT_FALSE(is_acknowledged(try_put(a, "k")));
  EXPECT_FALSE(a.store->health().refuses_all_writes);
  bucket.before = nullptr;
  world.run_for(20s);
  a.put("k", "x");
}

TEST_F(ChangingStore, RestoreWorksWithoutTheCondition) {
  a.put("k", "x");
  a.stop();
  b.stop();
  set_ceph_versioning(true);
  ASSERT_TRUE(c.run(restore(c.ports(), c.options, {})));
  start_reader();
  EXPECT_EQ(c.get("k").value, "x");
}

io::Task<void> commit_until_refused(TestNode* node, std::vector<std::string>* acknowledged) {
  for (int i = 0;; ++i) {
    const std::string key = node->id.value() + std::to_string(i);
    const auto outcome = co_await node->store->commit(put_commit(key, "x"));
    if (!is_acknowledged(outcome)) co_return;
    acknowledged->push_back(key);
  }
}

class SwitchUnderLoad : public ChangingStore, public ::testing::WithParamInterface<int> {};

TEST_P(SwitchUnderLoad, LosesNothingThatThreeCompetingNodesHaveAcknowledged) {
  ASSERT_TRUE(c.start());
  sim::SimRandom random(world.random("delays " + std::to_string(GetParam())));
  bucket.before = bucket.after = [&random](std::string, std::string) {
    return io::sleep_for(std::chrono::milliseconds(random.below(random.one_in(10) ? 400 : 10)));
  };
  std::vector<std::string> acknowledged;
  std::list<io::TaskScope> scopes;
  for (TestNode* node : {&a, &b, &c}) {
    scopes.emplace_back(node->executor).spawn("commits", commit_until_refused(node, &acknowledged));
  }
  world.run_for(std::chrono::milliseconds(1000 + random.below(1000)));
  set_ceph_versioning(true);
  for (const io::TaskScope& scope : scopes) world.run_until([&scope] { return scope.running() == 0; });
  bucket.before = bucket.after = nullptr;
  world.run_for(10s);
  EXPECT_FALSE(acknowledged.empty());
  for (TestNode* node : {&a, &b, &c}) {
    for (const std::string& key : acknowledged) EXPECT_EQ(node->get(key).value, "x") << key;
  }
  expect_writes_to_resume();
}

INSTANTIATE_TEST_SUITE_P(Seeds, SwitchUnderLoad, ::testing::Range(0, 25));

}  // namespace
}  // namespace hansa::meta::log::testing::guard_test
