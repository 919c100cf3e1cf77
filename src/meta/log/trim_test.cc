// Tests checkpoints, trimming, the detection of a log that went back, and restores.
#include <gmock/gmock.h>

#include "meta/log/testing/log_cluster.h"

namespace hansa::meta::log::testing {
namespace {

using ::testing::HasSubstr;

class LogTrimTest : public LogCluster {
 protected:
  void SetUp() override {
    a.options.timings.retention = 10s;
    b.options.timings.write_timeout = b.options.timings.read_timeout = 10min;
    b.options.timings.commit_deadline = b.options.timings.barrier_deadline = 10min;
    b.options.timings.verify_interval = 10min;
    ASSERT_TRUE(a.start());
    ASSERT_TRUE(b.start());
    a.put("k", "1");
    b.get("k");
  }
  void trim_and_delete() {
    const std::uint64_t last = a.store->status().entry;
    trim(a);
    world.run_for(20s);
    ASSERT_FALSE(bucket.objects.contains(key_of(Series::entry, last + 1)));
  }
  std::vector<std::string> checkpoints() { return a.run(list_checkpoints(bucket, test_prefix)).value(); }
  Result<RestoreReport> restore_from(const std::string& name) { return c.run(restore(c.ports(), c.options, name)); }
  void expect_went_back(const Error& error) {
    EXPECT_EQ(error.code, ErrorCode::corrupt);
    EXPECT_THAT(error.message, HasSubstr("hansa cluster restore"));
  }
};

TEST_F(LogTrimTest, ANewNodeStartsFromTheCheckpointWithRevisionsAndLeases) {
  auto lease = a.lease();
  a.put("leased", "x", lease->id());
  for (int i = 0; i < 25; ++i) a.put("many/" + std::to_string(i % 20), std::to_string(i));
  trim_and_delete();
  ASSERT_TRUE(c.start());
  EXPECT_EQ(c.get("many/3").create, a.get("many/3").create);
  EXPECT_EQ(c.get("many/3").version, 2U);
  EXPECT_EQ(c.store->sums({}).value().sums, a.store->sums({}).value().sums);
  lease.reset();
  world.run_for(1s);
  EXPECT_EQ(c.get("leased").version, 0U);
}

TEST_F(LogTrimTest, CheckpointsComeByThemselvesAndOnlyTheLastTwoStay) {
  a.options.timings.checkpoint_entries = 5;
  a.options.timings.retention = 2min;
  b.stop();
  ASSERT_TRUE(a.start());
  const std::string interrupted = test_prefix + "checkpoints/2-3-abc/part-1";
  bucket.objects[interrupted] = io::share_bytes("x");
  for (int i = 0; i < 50; ++i) {
    a.put("k", "x");
    world.run_for(1s);
  }
  world.run_for(10s);
  EXPECT_EQ(checkpoints().size(), 2U);
  EXPECT_FALSE(bucket.objects.contains(interrupted));
  EXPECT_TRUE(bucket.objects.contains(key_of(Series::entry, 1))) << "the retention time has not passed";
  world.run_for(2min);
  EXPECT_LT(count("log/entry/"), 20U);
  ASSERT_TRUE(c.start());
  EXPECT_EQ(c.get("k").version, 51U);
}

TEST_F(LogTrimTest, ACheckpointThatReadsBackWrongIsNotPublished) {
  bucket.after = [this](std::string operation, std::string key) -> io::Task<Result<void>> {
    if (operation == "put" && key.contains("/part-")) flip_a_byte(key);
    co_return Result<void>{};
  };
  EXPECT_EQ(a.run(a.store->checkpoint()).error().code, ErrorCode::corrupt);
  EXPECT_EQ(count("log/trim/"), 1U);
  EXPECT_EQ(checkpoints().size(), 1U);
}

TEST_F(LogTrimTest, ThePreviousCheckpointReplacesADamagedOne) {
  trim_and_delete();
  flip_a_byte(test_prefix + "checkpoints/" + checkpoints().front() + "/part-00000001");
  ASSERT_TRUE(c.start());
  EXPECT_EQ(c.get("filler").version, 2U);
}

TEST_F(LogTrimTest, AWriteIntoADeletedSlotIsNotAcknowledged) {
  b.items.next_create = [this](ItemName name, io::SharedBytes value) -> io::Task<Result<void>> {
    HANSA_CO_CHECK(co_await io::sleep_for(40s));
    auto created = co_await b.items.real.create(name, value);
    EXPECT_TRUE(created) << "the slot was deleted";
    co_return created;
  };
  b.items.before_next_get = [] { return io::sleep_for(50s); };  // Its poll must not find the trim point first.
  BackgroundCommit commit(b, put_commit("paused", "x"));
  world.run_for(1s);
  trim_and_delete();
  EXPECT_EQ(commit.wait().value().status, CommitStatus::committed);
  EXPECT_EQ(a.get("paused").version, 1U);
}

TEST_F(LogTrimTest, ABarrierDoesNotTakeADeletedSlotForTheEnd) {
  b.executor.pause(25s);
  a.put("k", "2");
  trim_and_delete();
  bool reloaded = false;
  const Revision from = b.store->snapshot().value()->revision();
  const auto subscription = b.store->follow(from, [&reloaded](const ChangeSet& set) { reloaded |= set.more; }).value();
  EXPECT_EQ(b.get("k").value, "2");
  EXPECT_TRUE(reloaded);
}

TEST_F(LogTrimTest, TheOutcomeIsUnknownIfACheckpointCoversTheBatch) {
  b.items.next_create = [this](ItemName name, io::SharedBytes value) -> io::Task<Result<void>> {
    auto created = co_await b.items.real.create(name, value);
    b.executor.pause(40s);
    co_return created;
  };
  BackgroundCommit commit(b, put_commit("paused", "x", {{"paused", 0}}));
  world.run_for(1s);
  trim_and_delete();
  EXPECT_EQ(commit.wait().value().status, CommitStatus::unknown);
  EXPECT_EQ(b.get("paused").version, 1U);
}

TEST_F(LogTrimTest, ARestartContinuesFromTheViewAndAResyncReplacesIt) {
  b.stop();
  a.put("k", "2");
  a.checkpoint();
  ASSERT_TRUE(b.start());
  EXPECT_EQ(b.store->health().loaded_keys, 0U);
  b.store->resync("a test");
  EXPECT_EQ(b.get("k").value, "2");
  EXPECT_GT(b.store->health().loaded_keys, 0U);
}

TEST_F(LogTrimTest, ALogThatWentBackStopsRunningAndRestartingNodes) {
  b.stop();
  const auto backup = bucket.objects;
  a.put("k", "2");
  world.run_for(61s);
  bucket.objects = backup;
  a.put("k", "3");  // The node's last entry now exists, behind a gap.
  world.run_for(61s);
  expect_went_back(a.stopped.value());
  EXPECT_FALSE(a.store->snapshot());
  EXPECT_FALSE(a.run(a.store->commit(put_commit("k", "4"))));
  bucket.objects = backup;
  expect_went_back(a.start().error());
}

TEST_F(LogTrimTest, VerifyNoticesThatAnotherEntryHasTakenTheSlot) {
  const auto backup = bucket.objects;
  a.put("k", "lost");
  bucket.objects = backup;
  b.put("k", "other");
  EXPECT_FALSE(a.run(a.store->verify()));
  world.run_for(1ms);
  expect_went_back(a.stopped.value());
}

TEST_F(LogTrimTest, CheckpointsOrObjectsWithoutALogAreNotAnEmptyRegistry) {
  a.stop();
  b.stop();
  erase("log/entry/");
  expect_went_back(c.start().error());
  erase("log/");
  TestNode d(world, bucket, "d");
  expect_went_back(d.start().error());
  erase("checkpoints/");
  bucket.objects[test_prefix + "objects/1/abc"] = io::share_bytes("layer");
  expect_went_back(d.start().error());
  erase("objects/");
  d.options.may_create = []() -> io::Task<Result<bool>> { co_return false; };
  expect_went_back(d.start().error());
  EXPECT_TRUE(bucket.objects.empty());
}

TEST_F(LogTrimTest, ARestoreOfALostLogServesNewNodesAndNodesWithOldViews) {
  const auto lease = a.lease();
  a.put("leased", "x", lease->id());
  trim_and_delete();
  a.put("k", "lost");
  a.stop();
  b.stop();
  erase("log/");
  EXPECT_EQ(restore_from("").value().replayed, 0U);
  for (TestNode* node : {&a, &c}) {
    ASSERT_TRUE(node->start());
    EXPECT_EQ(node->get("k").value, "1");
    EXPECT_EQ(node->get("leased").version, 0U);
    EXPECT_EQ(node->store->health().alarm, "rewound");
  }
  trim_and_delete();
  EXPECT_EQ(checkpoints().size(), 4U) << "the old ones stay while the alarm is active";
  ASSERT_TRUE(c.run(c.store->clear_alarm()));
  a.get("k");
  EXPECT_EQ(a.store->health().alarm, "");
  trim_and_delete();
  EXPECT_EQ(checkpoints().size(), 2U);
}

TEST_F(LogTrimTest, ARestoreKeepsTheEntriesUpToAGapAndSurvivesMissingTrimPoints) {
  trim(a);
  a.put("k", "kept");
  a.put("k", "in the gap");
  const std::uint64_t gap = a.store->status().entry;
  a.put("k", "behind the gap");
  a.stop();
  b.stop();
  bucket.objects.erase(key_of(Series::entry, gap));
  bucket.objects.erase(key_of(Series::trim, 1));
  EXPECT_EQ(restore_from("absent").error().code, ErrorCode::not_found);
  EXPECT_EQ(restore_from(checkpoints().at(1)).value().replayed, 2U);
  ASSERT_TRUE(b.start());
  EXPECT_EQ(b.get("k").value, "kept");
}

TEST_F(LogTrimTest, ARestoreStopsRunningNodesAndCanBeRepeatedAfterAnInterruption) {
  bucket.before = [](std::string operation, std::string key) -> io::Task<Result<void>> {
    if (operation == "create" && key.contains("/trim/")) co_return make_error(ErrorCode::denied, "interrupted");
    co_return Result<void>{};
  };
  EXPECT_FALSE(restore_from(""));
  bucket.before = nullptr;
  const auto late = a.run(a.store->commit(put_commit("k", "late")));
  EXPECT_TRUE(!late || late->status != CommitStatus::committed);
  world.run_for(6s);
  EXPECT_TRUE(a.stopped && b.stopped);
  expect_went_back(b.start().error());
  ASSERT_TRUE(restore_from(""));
  ASSERT_TRUE(b.start());
  EXPECT_EQ(b.get("k").value, "1");
}

}  // namespace
}  // namespace hansa::meta::log::testing
