// Tests what nodes and restores do about a log that has lost items or has forked.
#include <gmock/gmock.h>

#include "store/meta/log/testing/log_cluster.h"

namespace hansa::meta::log::testing::rescue_test {
namespace {

using ::testing::HasSubstr;

// The parameter says whether the log can be listed, like a bucket and unlike a table.
class LogRescueTest : public LogCluster, public ::testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    for (TestNode* node : {&a, &b, &c, &fresh}) {
      node->items.can_list = GetParam();
      node->options.timings.retention = 10s;
    }
    ASSERT_TRUE(a.start());
    ASSERT_TRUE(b.start());
  }
  void push(TestNode& node, int count = 1) {
    for (int i = 0; i < count; ++i) node.put("tag/" + std::to_string(tags++), "x");
  }
  std::uint64_t last_entry(TestNode& node) { return node.store->status().entry; }
  void lose(std::uint64_t first, std::uint64_t count = 1) {
    for (std::uint64_t i = 0; i < count; ++i) ASSERT_EQ(bucket.objects.erase(key_of(Series::entry, first + i)), 1U);
  }
  void kill(TestNode& node) {
    node.items.outage = ErrorCode::unavailable;
    node.stop();
    node.items.outage.reset();
  }
  Result<RestoreReport> restore_log(RestoreRequest request = {}) {
    return c.run(restore(c.ports(), c.options, std::move(request)));
  }
  std::vector<std::string> saved_views() {
    auto names = c.run(list_checkpoints(bucket, test_prefix)).value();
    std::erase_if(names, [](const std::string& name) { return !name.contains("-view-"); });
    return names;
  }
  void expect_all_tags(TestNode& node) {
    ASSERT_TRUE(node.run(node.store->barrier()));
    EXPECT_EQ(node.store->snapshot().value()->range("tag/", "", 1000).value().size(), tags);
  }
  void expect_a_new_node_has_all_tags() {
    const auto started = fresh.start();
    ASSERT_TRUE(started) << started.error().message;
    expect_all_tags(fresh);
  }
  void expect_read_only(TestNode& node) {
    EXPECT_FALSE(node.stopped);
    EXPECT_FALSE(node.store->health().reachable);
    EXPECT_THAT(node.store->status().damage, HasSubstr("has saved its view as"));
    EXPECT_FALSE(node.run(node.store->barrier()));
    EXPECT_FALSE(node.run(node.store->commit(put_commit("k", "refused"))));
    EXPECT_TRUE(node.store->snapshot());
  }

  TestNode fresh{world, bucket, "fresh"};
  std::size_t tags = 0;
};

TEST_P(LogRescueTest, IdleNodesRepairTheLossOfAnySingleItem) {
  connect();
  for (int round = 0; round < 3; ++round) {
    push(a, 2);
    a.checkpoint();
  }
  push(b, 3);
  a.stop();
  b.stop();
  const auto intact = bucket.objects;
  for (const auto& [key, value] : intact) {
    SCOPED_TRACE(key);
    bucket.objects = intact;
    TestNode running(world, bucket, "running " + key);
    TestNode later(world, bucket, "later " + key);
    running.items.can_list = later.items.can_list = GetParam();
    ASSERT_TRUE(running.start());
    bucket.objects.erase(key);
    world.run_for(65s);
    EXPECT_EQ(running.store->status().damage, "");
    kill(running);
    ASSERT_TRUE(later.start());
    expect_all_tags(later);
    const std::string directory = test_prefix + "checkpoints/" + later.store->status().checkpoint + "/";
    EXPECT_FALSE(key.starts_with(directory)) << "the newest checkpoint is incomplete";
  }
}

TEST_P(LogRescueTest, NodesRepairTheLossOfTheOldestEntriesAndTrimPoint) {
  connect();
  push(a, 70);
  lose(1, 30);
  erase("log/trim/");
  EXPECT_THAT(fresh.start().error().message, HasSubstr("hansa cluster checkpoint"));
  world.run_for(70s);
  push(b);
  expect_a_new_node_has_all_tags();
  EXPECT_EQ(fresh.store->health().alarm, "");
}

TEST_P(LogRescueTest, RoutineInspectionsCoverALongLogInPartsAndThenStartOver) {
  const std::uint64_t window = GetParam() ? 5000 : 256;
  a.options.timings.checkpoint_entries = 2 * window;
  b.stop();
  ASSERT_TRUE(a.start());
  const std::uint64_t early = last_entry(a) + 10;
  while (last_entry(a) < early + window) ASSERT_NO_FATAL_FAILURE(a.put("k", "x"));
  push(a);
  const std::uint64_t end = last_entry(a);
  a.items.listed_ranges.clear();
  world.run_for(190s);
  if (GetParam()) {
    for (const auto& [first, last] : a.items.listed_ranges) EXPECT_LT(last - first, window);
    EXPECT_TRUE(std::ranges::any_of(a.items.listed_ranges, [end](const auto& range) { return range.second >= end; }));
  }
  ASSERT_EQ(count("log/trim/"), 1U);
  lose(early);
  world.run_for(130s);
  EXPECT_EQ(count("log/trim/"), 2U);
  kill(a);
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ARestoreSearchesFurtherBehindAGapAfterALargeCheckpoint) {
  push(a);
  const std::string filler = test_prefix + "checkpoints/" + a.checkpoint() + "/filler";
  const std::uint64_t end = last_entry(a);
  kill(a);
  kill(b);
  bucket.objects[key_of(Series::entry, end + 2000)] = io::share_bytes("behind the gap");
  bucket.objects[filler] = io::share_bytes(std::string(16 * MiB, 'x'));  // The search then spans 2,048 slots.
  const auto refused = restore_log();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("would discard acknowledged data"));
  bucket.objects.erase(filler);
  EXPECT_EQ(restore_log().has_value(), !GetParam()) << "only a list reaches that far after a small checkpoint";
}

TEST_P(LogRescueTest, TheCheckpointCommandRepairsAtOnce) {
  push(a, 70);
  lose(15);
  EXPECT_THAT(fresh.start().error().message, HasSubstr("entry 15 is missing"));
  a.checkpoint();
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ANodeRepairsTheLogBeforeItStops) {
  push(a, 70);
  lose(15);
  a.stop();
  kill(b);
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ANodeThatLagsNeitherReadsNorWritesAtAGap) {
  b.get("k");
  b.executor.pause(2s);
  push(a, 3);
  const std::uint64_t gap = last_entry(a) - 2;
  lose(gap);
  EXPECT_FALSE(b.run(b.store->barrier()));
  world.run_for(1s);
  expect_read_only(b);
  EXPECT_FALSE(bucket.objects.contains(key_of(Series::entry, gap)));
  world.run_for(130s);
  push(b);
  expect_all_tags(b);
  EXPECT_THAT(saved_views(), ::testing::IsEmpty());
}

TEST_P(LogRescueTest, ADelayedWriteIntoAGapIsNotAcknowledged) {
  b.get("k");
  b.items.next_create = [this](ItemName name, io::SharedBytes value) -> io::Task<Result<void>> {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(2s));
    co_return co_await b.items.real.create(name, value);
  };
  BackgroundCommit late(b, put_commit("late", "x"));
  world.run_for(100ms);
  b.items.next_create = [](ItemName, io::SharedBytes) { return io::sleep_for(1h); };  // The second copy is slow too.
  push(a, 2);
  lose(last_entry(a) - 1);
  const auto outcome = late.wait();
  EXPECT_TRUE(!outcome || outcome->status != CommitStatus::committed);
  world.run_for(70s);
  expect_all_tags(b);
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ALostLastEntryIsPutBackIfNoPeerIsAhead) {
  connect();
  push(a, 3);
  lose(last_entry(a));
  a.checkpoint();
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, AJoiningNodeLearnsOfALostLastEntryFromItsPeers) {
  connect();
  push(a, 3);
  lose(last_entry(a));
  c.options.joins_later = true;
  ASSERT_TRUE(c.start());
  c.peer = std::make_unique<sim::SimPeer>(network, c.id, c.executor);
  ASSERT_TRUE(
      c.run(c.store->join({.network = c.peer.get(), .self = c.id, .ranked = [this] { return std::vector{a.id}; }})));
  push(c);
  world.run_for(70s);
  expect_all_tags(a);
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ALostEndIsNotRepairedWhileAnotherNodeMayBeAhead) {
  push(a, 2);
  b.get("k");
  b.items.outage = ErrorCode::unavailable;
  push(a, 2);
  lose(last_entry(a) - 2, 3);
  b.items.outage.reset();
  EXPECT_FALSE(b.run(b.store->checkpoint()));
  EXPECT_FALSE(a.run(a.store->checkpoint()));
  world.run_for(10s);
  expect_read_only(a);
  expect_read_only(b);
  EXPECT_EQ(saved_views().size(), 2U);
  EXPECT_FALSE(fresh.start());
  kill(a);
  kill(b);
  EXPECT_EQ(restore_log().value().discarded, "");
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ARestoreOfAWhollyLostLogUsesTheSavedView) {
  push(a, 5);
  erase("log/");
  erase("checkpoints/");
  EXPECT_FALSE(a.run(a.store->checkpoint()));
  expect_read_only(a);
  kill(a);
  kill(b);
  ASSERT_TRUE(restore_log());
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ARestoreDiscardsEntriesBehindAGapOnlyWithTheFlag) {
  push(a, 70);
  kill(a);
  kill(b);
  lose(15, 30);
  const auto before = bucket.objects;
  const Error refusal = restore_log().error();
  EXPECT_EQ(refusal.code, ErrorCode::precondition);
  EXPECT_THAT(refusal.message, HasSubstr("at least 58 log entries with at least 28 tags"));
  EXPECT_THAT(refusal.message, HasSubstr("--discard-newer"));
  EXPECT_EQ(bucket.objects, before);
  EXPECT_THAT(restore_log({.discard_newer = true}).value().discarded, HasSubstr("58 log entries"));
  tags = 12;
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ANodeWithItsDiskRepairsTheLogAsARefusedRestoreAdvises) {
  push(a, 70);
  kill(a);
  kill(b);
  lose(15);
  EXPECT_THAT(restore_log().error().message, HasSubstr("start it, and it repairs the log or saves its view"));
  ASSERT_TRUE(a.start());
  world.run_for(5s);
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ANodeThatCannotStartSavesItsView) {
  push(a, 5);
  const std::uint64_t last = last_entry(a);
  kill(a);
  kill(b);
  lose(last - 1, 2);
  EXPECT_THAT(a.start().error().message, HasSubstr("has saved its view as"));
  EXPECT_FALSE(a.start());
  EXPECT_EQ(saved_views().size(), 1U);
  ASSERT_TRUE(restore_log());
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ARestoreUsesTheViewOnItsMachine) {
  push(a, 5);
  const std::uint64_t last = last_entry(a);
  ASSERT_TRUE(a.store->copy_view("/data/copy.db"));
  kill(a);
  kill(b);
  lose(last);
  ASSERT_TRUE(a.run(restore(a.ports(), a.options, {.view_files = {"/data/copy.db"}})));
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ARestoreOfAnOlderCheckpointNamesTheNewest) {
  push(a);
  const std::string old = a.checkpoint();
  push(a, 3);
  const std::uint64_t gap = last_entry(a) - 1;
  a.checkpoint();
  kill(a);
  kill(b);
  lose(gap);
  const std::string refusal = restore_log({.checkpoint = old}).error().message;
  EXPECT_THAT(refusal, HasSubstr("2 tags"));
  EXPECT_THAT(refusal, HasSubstr("hansa metadata restore-log latest"));
  ASSERT_TRUE(restore_log());
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, AForkMakesBothSidesReadOnlyAndARestoreNeedsAChoice) {
  b.get("k");
  push(a);
  lose(last_entry(a));
  b.put("tag/b1", "x");
  b.put("tag/b2", "x");
  world.run_for(3min);
  expect_read_only(a);
  expect_read_only(b);
  EXPECT_THAT(a.store->status().damage, HasSubstr("create-only write is not atomic"));
  kill(a);
  kill(b);
  const std::string own = saved_views().back();
  const std::string refusal = restore_log({.discard_newer = true}).error().message;
  EXPECT_THAT(refusal, HasSubstr(own + " discards 2 tags"));
  EXPECT_THAT(refusal, HasSubstr(" discards 1 tag "));
  EXPECT_EQ(restore_log({.checkpoint = own}).error().code, ErrorCode::precondition);
  ASSERT_TRUE(restore_log({.checkpoint = own, .discard_newer = true}));
  expect_a_new_node_has_all_tags();
}

TEST_P(LogRescueTest, ANodeFromBeforeARestorePublishesNothing) {
  push(a, 3);
  kill(b);
  a.executor.pause(2min);
  lose(last_entry(a) - 1, 2);
  ASSERT_TRUE(restore_log());
  const std::size_t trim_points = count("log/trim/");
  world.run_for(4min);
  EXPECT_THAT(a.stopped.value().message, HasSubstr("was restored"));
  EXPECT_EQ(count("log/trim/"), trim_points);
}

TEST_P(LogRescueTest, ANodeServesItsViewDuringAnOutageAndJoinsAfterwards) {
  push(a);
  a.options.start_from_view = EarlierBarrier{.revision = a.store->health().applied, .began = {}};
  kill(a);
  a.items.outage = ErrorCode::unavailable;
  ASSERT_TRUE(a.start());
  EXPECT_EQ(a.peek("tag/0").value, "x");
  EXPECT_FALSE(a.run(a.store->barrier()));
  EXPECT_FALSE(a.run(a.store->commit(put_commit("k", "refused"))));
  push(b);
  a.items.outage.reset();
  world.run_for(5s);
  push(a);
  expect_all_tags(a);
}

INSTANTIATE_TEST_SUITE_P(Logs, LogRescueTest, ::testing::Bool(),
                         [](const auto& kind) { return std::string(kind.param ? "Bucket" : "Table"); });

}  // namespace
}  // namespace hansa::meta::log::testing::rescue_test
