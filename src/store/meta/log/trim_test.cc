// Tests checkpoints, trimming, the detection of a log that went back, and restores.
#include <gmock/gmock.h>

#include "store/meta/log/checkpoint_schedule.h"
#include "store/meta/log/testing/log_cluster.h"
#include "store/meta/log/view_adoption.h"

namespace hansa::meta::log::testing::trim_test {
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
  Result<RestoreReport> restore_from(const std::string& name) {
    return c.run(restore(c.ports(), c.options, {.checkpoint = name, .discard_newer = true}));
  }
  // Lets `a` append entries, of which the provider loses `lost` before the last one is written.
  void make_gap(int before, int lost) {
    for (int i = 0; i < before; ++i) a.put("k", "before the gap");
    b.get("k");
    const auto backup = bucket.objects;
    for (int i = 0; i < lost; ++i) a.put("k", "in the gap");
    bucket.objects = backup;
    a.put("k", "behind the gap");
  }
  // Runs a restore that fails when it is about to publish its checkpoint.
  void interrupt_restore(const std::string& name) {
    bucket.before = [](std::string operation, std::string key) -> io::Task<Result<void>> {
      if (operation == "create" && key.contains("/trim/")) co_return make_error(ErrorCode::denied, "interrupted");
      co_return {};
    };
    EXPECT_FALSE(restore_from(name));
    bucket.before = nullptr;
  }
  std::size_t size_of(const std::string& checkpoint) const {
    std::size_t bytes = 0;
    for (const auto& [key, value] : bucket.objects) bytes += key.contains(checkpoint) ? value->size() : 0;
    return bytes;
  }
  // Restarts `a` alone, after adding an object to the newest checkpoint that makes its listed size that much larger.
  void restart_with_large_checkpoint(std::size_t bytes) {
    b.stop();
    bucket.objects[test_prefix + "checkpoints/" + a.checkpoint() + "/filler"] =
        io::share_bytes(std::string(bytes, 'x'));
    ASSERT_TRUE(a.start());
  }
  void expect_no_commit(TestNode& node) {
    const auto late = node.run(node.store->commit(put_commit("k", "late")));
    EXPECT_TRUE(!late || late->status != CommitStatus::committed);
  }
  void expect_went_back(const Error& error) {
    EXPECT_EQ(error.code, ErrorCode::corrupt);
    EXPECT_THAT(error.message, HasSubstr("hansa metadata restore-log latest"));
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
    co_return {};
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
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(40s));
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

TEST_F(LogTrimTest, ACopiedViewIsAdoptedOnlyIfTheLogHasItsLastEntry) {
  b.checkpoint();
  for (const char* path : {"/data/first.db", "/data/second.db"}) ASSERT_TRUE(b.store->copy_view(path));
  b.stop();
  a.put("k", "2");
  a.stop();
  b.options.view.path = "/data/adopted.db";
  const StorePorts ports = b.ports();
  const auto intact = bucket.objects;
  erase("log/entry/");
  EXPECT_FALSE(b.run(adopt_view(ports, b.options, "/data/first.db")));
  EXPECT_FALSE(b.disk.info("/data/first.db") || b.disk.info("/data/adopted.db"));
  bucket.objects = intact;
  ASSERT_TRUE(b.run(adopt_view(ports, b.options, "/data/second.db")));
  ASSERT_TRUE(b.start());
  EXPECT_EQ(b.store->health().loaded_keys, 0U);
  EXPECT_EQ(b.get("k").value, "2");
}

TEST_F(LogTrimTest, VerifyNoticesAnyGapInAQuietLog) {
  ASSERT_TRUE(a.run(a.store->verify()));
  make_gap(2, 1);
  EXPECT_FALSE(a.run(a.store->verify()));
}

TEST_F(LogTrimTest, VerifyNoticesALongGapInABusyLogWithFewReads) {
  for (int i = 0; i < 160; ++i) a.put("k", "x");
  const std::uint64_t reads = a.store->status().reads;
  ASSERT_TRUE(a.run(a.store->verify()));
  EXPECT_LE(a.store->status().reads - reads, 18U);
  make_gap(70, 16);
  EXPECT_FALSE(a.run(a.store->verify()));
}

TEST_F(LogTrimTest, AStartingNodeDoesNotTakeAShortGapForTheEnd) {
  make_gap(0, 15);
  expect_went_back(c.start().error());
}

TEST_F(LogTrimTest, TheViewShowsThatTrimPointsAreMissing) {
  trim_and_delete();
  a.put("k", "2");
  b.stop();
  a.stop();
  erase("log/trim/");
  erase("checkpoints/");
  EXPECT_THAT(a.start().error().message, HasSubstr("trim point 1 is missing"));
}

TEST_F(LogTrimTest, CheckpointsOfABusyLogKeepTheirSpacing) {
  a.options.timings.checkpoint_entries = 1;
  a.options.timings.retention = 1h;
  b.stop();
  ASSERT_TRUE(a.start());
  world.run_for(4min);
  EXPECT_EQ(count("log/trim/"), 1U);
  world.run_for(2min);
  EXPECT_EQ(count("log/trim/"), 2U);
}

TEST_F(LogTrimTest, CheckpointsAreCompressedAndTheOneBeforeReplacesADamagedOne) {
  const std::string value(20 * KiB, 'x');
  a.put("large", value);
  a.checkpoint();
  a.put("later", "x");
  const std::string compressed = a.checkpoint();
  EXPECT_LT(size_of(compressed), value.size() / 4);
  std::uint64_t loaded = 0;
  c.options.on_load_progress = [&loaded](std::uint64_t records, std::uint64_t) { loaded = records; };
  ASSERT_TRUE(c.start());
  EXPECT_EQ(loaded, c.store->health().loaded_keys);
  EXPECT_TRUE(c.get("large").value == value);
  c.stop();
  flip_a_byte(test_prefix + "checkpoints/" + compressed + "/part-00000001");
  TestNode d(world, bucket, "d");
  ASSERT_TRUE(d.start());
  EXPECT_TRUE(d.get("large").value == value);
}

TEST(CheckpointSchedule, TheSameChangesCauseTheSameBytesOfCheckpointsAtAnySize) {
  const auto written = [](std::uint64_t size) {
    std::uint64_t bytes = 0;
    LogGrowth growth;
    for (int second = 0; second < 32 * 1024; ++second) {
      growth = {.entries = growth.entries + 1, .bytes = growth.bytes + 4 * KiB, .age = growth.age + 1s};
      if (!needs_checkpoint(growth, size, {})) continue;
      bytes += size;
      growth = {};
    }
    return bytes;
  };
  EXPECT_EQ(written(16 * MiB), 512 * MiB);
  EXPECT_EQ(written(256 * MiB), 512 * MiB);
}

TEST(CheckpointSchedule, NoSizeDelaysACheckpointBeyondTheLimits) {
  const std::uint64_t size = std::uint64_t{1} << 40;
  EXPECT_FALSE(needs_checkpoint({max_entries_per_checkpoint - 1, 0, max_checkpoint_age - 1s}, size, {}));
  EXPECT_TRUE(needs_checkpoint({max_entries_per_checkpoint, 0, 5min}, size, {}));
  EXPECT_TRUE(needs_checkpoint({1, 0, max_checkpoint_age}, size, {}));
  EXPECT_FALSE(needs_checkpoint({0, 0, max_checkpoint_age}, size, {}));
}

TEST_F(LogTrimTest, ALargeCheckpointIsReplacedOnlyWhenTheLogHasGrownAlsoAfterARestart) {
  a.options.timings.checkpoint_entries = 1;
  restart_with_large_checkpoint(MiB);
  const std::size_t before = count("log/trim/");
  for (int i = 0; i < 10; ++i) a.put("k", "x");
  world.run_for(2min);
  EXPECT_EQ(count("log/trim/"), before);
  for (int i = 0; i < 2; ++i) a.put("k", std::string(250 * KiB, 'x'));
  world.run_for(10s);
  EXPECT_EQ(count("log/trim/"), before + 1);
}

TEST_F(LogTrimTest, AStartingNodeLooksFurtherAheadAfterALargeCheckpoint) {
  restart_with_large_checkpoint(16 * MiB);
  const std::uint64_t end = a.store->status().entry;
  a.stop();
  bucket.objects[key_of(Series::entry, end + 3000)] = io::share_bytes("behind the gap");
  const auto started = c.start();
  ASSERT_FALSE(started);
  expect_went_back(started.error());
}

TEST_F(LogTrimTest, ALoadRepeatsAFailedPartAndContinuesAfterAFailedLoad) {
  for (int i = 0; i < 20; ++i) a.put("many/" + std::to_string(i), "x");
  a.checkpoint();
  int failures = 5;  // One more than the attempts of a load.
  int loads = 0;
  bucket.before = [&](std::string, std::string key) -> io::Task<Result<void>> {
    if (key.ends_with("/part-00000001")) ++loads;
    if (key.ends_with("/part-00000002") && failures-- > 0) co_return make_error(ErrorCode::disconnected, "reset");
    co_return {};
  };
  ASSERT_TRUE(c.start());
  bucket.before = nullptr;
  EXPECT_LT(loads, 4);
  EXPECT_EQ(c.store->sums({}).value().sums, a.store->sums({}).value().sums);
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
  interrupt_restore("");
  expect_no_commit(a);
  world.run_for(6s);
  EXPECT_TRUE(a.stopped && b.stopped);
  expect_went_back(b.start().error());
  ASSERT_TRUE(restore_from(""));
  ASSERT_TRUE(b.start());
  EXPECT_EQ(b.get("k").value, "1");
}

TEST_F(LogTrimTest, ARestoreOfAnOldCheckpointSealsTheEndOfTheLog) {
  const std::string old = checkpoints().front();
  a.options.timings.poll_interval = 1h;  // The old checkpoint stays.
  b.stop();
  ASSERT_TRUE(a.start());
  trim(a);
  a.put("k", "2");
  a.checkpoint();
  interrupt_restore(old);
  expect_no_commit(a);
}

TEST_F(LogTrimTest, ARestoreSealsTheEndBehindADamagedEntryAndAGap) {
  flip_a_byte(key_of(Series::entry, a.store->status().entry));
  b.stop();
  a.put("k", "2");
  a.put("k", "3");
  bucket.objects.erase(key_of(Series::entry, a.store->status().entry));
  a.put("k", "4");
  interrupt_restore("");
  expect_no_commit(a);
}

TEST_F(LogTrimTest, TheNewestCheckpointIsNotTheLeftoverOfAFailedRestore) {
  const std::string old = checkpoints().front();
  a.put("k", "2");
  const std::uint64_t gap = a.store->status().entry;
  a.put("k", "newest");
  const std::string newest = a.checkpoint();
  a.stop();
  b.stop();
  bucket.objects.erase(key_of(Series::entry, gap));
  interrupt_restore(old);
  ASSERT_EQ(checkpoints().size(), 3U);
  EXPECT_EQ(restore_from("").value().checkpoint, newest);
  const std::string restored = checkpoints().front();
  erase("log/");
  EXPECT_EQ(restore_from("").value().checkpoint, restored) << "it was published, although the trim point is lost";
  ASSERT_TRUE(b.start());
  EXPECT_EQ(b.get("k").value, "newest");
}

TEST_F(LogTrimTest, ARestoreThatLosesItsTrimPointRemovesItsCheckpoint) {
  const auto before = checkpoints();
  bucket.before = [this](std::string operation, std::string key) -> io::Task<Result<void>> {
    if (operation == "create" && key.contains("/trim/")) bucket.objects[key] = io::share_bytes("another");
    co_return {};
  };
  EXPECT_EQ(restore_from("").error().code, ErrorCode::conflict);
  bucket.before = nullptr;
  EXPECT_EQ(checkpoints(), before);
}

}  // namespace
}  // namespace hansa::meta::log::testing::trim_test
