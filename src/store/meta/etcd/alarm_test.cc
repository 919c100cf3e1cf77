// Tests for an etcd that was rolled back or that another program writes to. The view must follow etcd and raise an
// alarm.
#include "store/meta/etcd/testing/store_fixture.h"

namespace hansa::meta::etcd::testing {
namespace {

TEST_F(EtcdStoreTest, RollbackIsDetectedAfterEtcdOvertookTheStoppedView) {
  start();
  committed("a", "kept");
  const auto backup = etcd_.save();
  committed("b", "before the rollback");
  stop();
  etcd_.restore(backup);
  // Another member continues from the backup and passes the head version of this view.
  auto forked = etcd_.channels()(endpoint("one")).value();
  for (int i = 0; i < 3; ++i) {
    TxnRequest request;
    request.success.push_back({TxnOperation::Kind::put, "hansa/c", "after the rollback", 0});
    request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value("fork" + std::to_string(i), 1), 0});
    ASSERT_TRUE(run(forked->txn(std::move(request), 1s))->succeeded);
  }
  start();
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_EQ(get("b"), "absent");
  EXPECT_EQ(get("c"), "after the rollback");
  expect_view_matches_etcd();
}

// etcd no longer has the view's last commit, so only the records show that the histories differ.
TEST_F(EtcdStoreTest, RollbackIsDetectedAfterEtcdOvertookTheViewAndCompacted) {
  // The new history either writes a record at a revision of the view, or keeps one that the view has overwritten.
  for (const auto& [lost, first_of_fork] : {std::pair("b", "hansa/c"), std::pair("a", "hansa/d")}) {
    SCOPED_TRACE(lost);
    start();
    committed("a", "kept");
    const auto backup = etcd_.save();
    committed(lost, "lost");
    stop();
    etcd_.restore(backup);
    auto other = etcd_.channels()(endpoint("one")).value();
    for (const char* name : {first_of_fork, "hansa/d", "hansa/d"}) {
      TxnRequest request;
      request.success.push_back({TxnOperation::Kind::put, name, "after the rollback", 0});
      request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value("fork", 1), 0});
      ASSERT_TRUE(run(other->txn(std::move(request), 1s))->succeeded);
    }
    etcd_.compact(etcd_.state().revision);
    start();
    EXPECT_EQ(store_->health().alarm, "rewound");
    expect_view_matches_etcd();
    ASSERT_TRUE(run(store_->clear_alarm()));
    stop();
  }
}

// After `hansa restore --snapshot`, revisions start far ahead and all earlier ones count as compacted.
TEST_F(EtcdStoreTest, RestoredClusterRaisesAlarmEvenIfAheadOfTheView) {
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

TEST_F(EtcdStoreTest, BarrierDoesNotPassOnViewAheadOfRestoredStore) {
  start();
  committed("a", "kept");
  const auto backup = etcd_.save();
  for (int i = 0; i < 4; ++i) committed("b", "lost" + std::to_string(i));
  stop();
  etcd_.restore(backup);
  start();
  EXPECT_EQ(get("b"), "absent") << "the first successful barrier must reflect the restored store";
  EXPECT_EQ(store_->health().alarm, "rewound");
}

// A reload replaces the only evidence of the lost commits.
TEST_F(EtcdStoreTest, RollbackIsDetectedByAViewThatIsAboutToBeReloaded) {
  for (const int later_commits : {0, 5}) {
    SCOPED_TRACE(later_commits);
    start();
    committed("a", "kept");
    const auto backup = etcd_.save();
    committed("b", "lost");
    store_->resync("a test");
    etcd_.restore(backup);
    auto other = etcd_.channels()(endpoint("one")).value();
    for (int i = 0; i < later_commits; ++i) {
      TxnRequest request;
      request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value("fork" + std::to_string(i), 1), 0});
      ASSERT_TRUE(run(other->txn(std::move(request), 1s))->succeeded);
    }
    world_.run_for(1s);
    pass();
    EXPECT_EQ(get("b"), "absent");
    EXPECT_EQ(store_->health().alarm, "rewound");
    ASSERT_TRUE(run(store_->clear_alarm()));
    stop();
  }
}

// Otherwise the first restart would allow deleting the protected blobs, which the correct backup may reference.
TEST_F(EtcdStoreTest, RollbackAlarmSurvivesRestartsUntilCleared) {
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

// Otherwise an operator who clears the expected "foreign" alarm would also clear the rollback alarm.
TEST_F(EtcdStoreTest, ForeignWriteDoesNotReplaceRollbackAlarm) {
  start();
  const auto backup = etcd_.save();
  committed("a", "lost");
  etcd_.restore(backup);
  world_.run_for(5s);
  etcd_.put_foreign("hansa/b", "foreign");
  world_.run_for(1s);
  EXPECT_EQ(store_->health().alarm, "rewound");
}

TEST_F(EtcdStoreTest, AlarmSurvivesRestartIfClearingItFailedOnDisk) {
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

TEST_F(EtcdStoreTest, ListenersGetIncompleteChangeSetAfterRestore) {
  start();
  committed("a", "kept");
  const auto backup = etcd_.save();
  committed("b", "lost");
  std::map<std::string, std::string> received;
  bool more = false;
  const auto listener = [&received, &more](const ChangeSet& changes) {
    more = more || changes.more;
    for (const auto& change : changes.changes) received[change.now.key] = change.deleted ? "gone" : change.now.value;
  };
  const auto following = store_->follow(store_->snapshot().value()->revision(), listener).value();
  etcd_.restore(backup);
  pass();
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_TRUE(more);
  EXPECT_EQ(received["a"], "kept");
  expect_view_matches_etcd();
}

TEST_F(EtcdStoreTest, ForeignWriteRaisesAlarmAndIsAppliedToTheView) {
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
