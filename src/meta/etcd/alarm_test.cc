// Stores that went back in time, or that somebody else writes to: the view follows, and the alarm stands.
#include "meta/etcd/testing/store_fixture.h"

namespace hansa::meta::etcd::testing {
namespace {

TEST_F(EtcdStoreTest, AStoreThatWentBackAndThenPastTheViewWhileItWasAwayIsFoundAndAlarmed) {
  start();
  committed("a", "kept");
  const auto backup = etcd_.save();
  committed("b", "of the lost time");
  stop();
  etcd_.restore(backup);
  // Another member goes on from the backup, to the very head version that this view has and further.
  auto forked = etcd_.channels()(endpoint("one")).value();
  for (int i = 0; i < 3; ++i) {
    TxnRequest request;
    request.success.push_back({TxnOperation::Kind::put, "hansa/c", "of the new time", 0});
    request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value("fork" + std::to_string(i), 1), 0});
    ASSERT_TRUE(run(forked->txn(std::move(request), 1s))->succeeded);
  }
  start();
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_EQ(get("b"), "absent");
  EXPECT_EQ(get("c"), "of the new time");
  expect_truth();
}

// As `hansa cluster restore` makes it: its revisions begin far ahead, and those of before count as compacted.
TEST_F(EtcdStoreTest, AClusterMadeOfABackupIsAlarmedAlsoWhenItHasGonePastTheView) {
  start();
  committed("a", "kept");
  auto backup = etcd_.save();
  committed("b", "lost");
  stop();
  backup.state.cluster += 1;
  backup.state.revision += 1000;
  backup.state.compacted = backup.state.revision;
  etcd_.restore(backup);
  auto other = etcd_.channels()(endpoint("one")).value();
  for (int i = 0; i < 3; ++i) {
    TxnRequest request;
    request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value("new" + std::to_string(i), 1), 0});
    ASSERT_TRUE(run(other->txn(std::move(request), 1s))->succeeded);
  }
  start();
  EXPECT_EQ(get("b"), "absent");
  EXPECT_EQ(store_->health().alarm, "rewound");
}

TEST_F(EtcdStoreTest, NoBarrierPassesOnAViewThatIsAheadOfARestoredStoreAtStart) {
  start();
  committed("a", "kept");
  const auto backup = etcd_.save();
  for (int i = 0; i < 4; ++i) committed("b", "lost" + std::to_string(i));
  stop();
  etcd_.restore(backup);
  start();
  EXPECT_EQ(get("b"), "absent") << "the first barrier that passes is of the store as it is";
  EXPECT_EQ(store_->health().alarm, "rewound");
}

// What it holds back would be gone after the first restart, and so would what the right backup names.
TEST_F(EtcdStoreTest, TheAlarmOfARestoreStandsOverRestartsUntilItIsCleared) {
  start();
  const auto backup = etcd_.save();
  committed("a", "lost");
  etcd_.restore(backup);
  world_.run_for(5s);
  for (int restarts = 0; restarts < 2; ++restarts) {
    EXPECT_EQ(store_->health().alarm, "rewound");
    stop();
    start();
  }
  EXPECT_EQ(store_->health().alarm, "rewound");
  ASSERT_TRUE(run(store_->clear_alarm()));
  EXPECT_EQ(store_->health().alarm, "");
  stop();
  start();
  EXPECT_EQ(store_->health().alarm, "");
}

// Who knows of the foreign write clears that alarm, and would clear the other with it.
TEST_F(EtcdStoreTest, AForeignWriteDoesNotHideThatTheStoreWasRestored) {
  start();
  const auto backup = etcd_.save();
  committed("a", "lost");
  etcd_.restore(backup);
  world_.run_for(5s);
  etcd_.put_foreign("hansa/b", "foreign");
  world_.run_for(1s);
  EXPECT_EQ(store_->health().alarm, "rewound");
}

TEST_F(EtcdStoreTest, AnAlarmThatTheDiskDidNotLetGoOfStandsOverARestart) {
  start();
  const auto backup = etcd_.save();
  committed("a", "lost");
  etcd_.restore(backup);
  world_.run_for(5s);
  disk_.fail({.call = sim::Call::sync_directory});
  EXPECT_FALSE(run(store_->clear_alarm()));
  EXPECT_EQ(store_->health().alarm, "rewound");
  stop();
  start();
  EXPECT_EQ(store_->health().alarm, "rewound");
}

TEST_F(EtcdStoreTest, ListenersHearThatMoreIsGoneAfterARestoreThanIsTold) {
  start();
  committed("a", "kept");
  const auto backup = etcd_.save();
  committed("b", "lost");
  std::map<std::string, std::string> heard;
  bool more = false;
  const auto listener = [&heard, &more](const ChangeSet& changes) {
    more = more || changes.more;
    for (const auto& change : changes.changes) heard[change.now.key] = change.deleted ? "gone" : change.now.value;
  };
  const auto following = store_->follow(store_->snapshot().value()->revision(), listener).value();
  etcd_.restore(backup);
  pass();
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_TRUE(more);
  EXPECT_EQ(heard["a"], "kept");
  expect_truth();
}

TEST_F(EtcdStoreTest, AForeignWriterRaisesTheAlarmAndIsShownAsTheTruth) {
  start();
  committed("a", "1");
  etcd_.put_foreign("elsewhere/x", "not ours");
  etcd_.put_foreign("hansa/a", "foreign");
  world_.run_for(1s);
  EXPECT_EQ(store_->health().alarm, "foreign");
  EXPECT_EQ(get("a"), "foreign");
}

}  // namespace
}  // namespace hansa::meta::etcd::testing
