// Tests for an etcd that was rolled back or that another program writes to. The view must follow etcd and raise an
// alarm.
#include "store/meta/etcd/testing/store_fixture.h"
#include "store/meta/etcd/writers.h"

namespace hansa::meta::etcd::testing::alarm_test {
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

// A member without a view cannot notice the restore, and its commits leave no trace of it in the other records.
TEST_F(EtcdStoreTest, RollbackIsDetectedAfterEveryRecordWasWrittenAgainAndCompacted) {
  // The lost commit is a later one of its process, or the first.
  for (const bool restarted : {false, true}) {
    SCOPED_TRACE(restarted);
    start();
    committed("a", "kept");
    const auto backup = etcd_.save();
    if (restarted) {
      stop();
      start();
    }
    committed("b", "lost");
    stop();
    etcd_.restore(backup);
    const std::string own = std::exchange(view_, "/data/other" + std::to_string(restarted) + ".db");
    start();
    for (int i = 0; i < 3; ++i) committed("b", "after the rollback");
    EXPECT_EQ(store_->health().alarm, "");
    stop();
    etcd_.compact(etcd_.state().revision);
    view_ = own;
    start();
    EXPECT_EQ(store_->health().alarm, "rewound");
    ASSERT_TRUE(run(store_->clear_alarm()));
    expect_view_matches_etcd();
    stop();
  }
}

// Otherwise the commit would overwrite the writer record that shows the loss.
TEST_F(EtcdStoreTest, CommitFailsIfEtcdLacksTheLastCommitOfTheProcess) {
  start();
  committed("a", "kept");
  const auto backup = etcd_.save();
  committed("b", "lost");
  etcd_.restore(backup);
  EXPECT_EQ(put("c", "blind").value().status, CommitStatus::conflict);
  pass();
  EXPECT_EQ(store_->health().alarm, "rewound");
  EXPECT_EQ(get("c"), "absent");
  committed("c", "after the reload");
}

class WriterLimitTest : public EtcdStoreTest {
 protected:
  // Makes one commit each in the name of `count` processes.
  void add_writers(std::size_t count) {
    auto other = etcd_.channels()(endpoint("one")).value();
    for (std::size_t i = 0; i < count; ++i) {
      TxnRequest request;
      request.success.push_back({TxnOperation::Kind::put, "hansa/writer/" + random_.hex(8), "{}", 0});
      request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value("other", 1), 0});
      ASSERT_TRUE(run(other->txn(std::move(request), 1s))->succeeded);
    }
  }
  std::size_t writers() { return read_writers(*store_->snapshot().value()).value().size(); }
};

TEST_F(WriterLimitTest, DeletedRecordsRaiseNoAlarmOnARunningOrAStoppedMember) {
  start();
  committed("a", "by a member that stops");
  stop();
  view_ = "/data/idle.db";
  start();
  committed("a", "by a member that stays idle");
  auto idle = std::move(store_);
  add_writers(max_writers + max_writes);
  view_ = "/data/new.db";
  start();
  world_.run_for(1s);
  EXPECT_EQ(writers(), max_writers + 4) << "one commit deletes all it can, and has a writer record too";
  stop();
  store_ = std::move(idle);
  EXPECT_EQ(put("a", "again").value().status, CommitStatus::conflict);
  pass();
  committed("a", "again");
  EXPECT_EQ(store_->health().alarm, "");
  stop();
  etcd_.compact(etcd_.state().revision);
  view_ = "/data/view.db";
  start();
  EXPECT_EQ(store_->health().alarm, "");
}

TEST_F(WriterLimitTest, RollbackIsDetectedAtTheLimit) {
  add_writers(max_writers);
  const auto backup = etcd_.save();
  start();
  committed("a", "lost");
  stop();
  etcd_.restore(backup);
  view_ = "/data/other.db";
  start();
  for (int i = 0; i < 3; ++i) committed("a", "after the rollback");
  stop();
  etcd_.compact(etcd_.state().revision);
  view_ = "/data/view.db";
  start();
  EXPECT_EQ(store_->health().alarm, "rewound");
}

// A member that did not see the lost commits, such as a new pod, would otherwise delete their blobs.
TEST_F(EtcdStoreTest, AlarmsReachMembersThatDidNotRaiseThemAndAreClearedOnAll) {
  for (const std::string kind : {"rewound", "foreign"}) {
    start();
    const auto backup = etcd_.save();
    committed("a", "1");
    kind == "rewound" ? etcd_.restore(backup) : etcd_.put_foreign("hansa/b", "foreign");
    world_.run_for(5s);
    auto witness = std::move(store_);
    const std::string own = std::exchange(view_, "/data/" + kind + ".db");
    start();
    EXPECT_EQ(store_->health().alarm, kind);
    EXPECT_TRUE(run(store_->clear_alarm()));
    stop();
    view_ = own;
    store_ = std::move(witness);
    pass();
    EXPECT_EQ(store_->health().alarm, "");
    stop();
  }
}

// After `hansa metadata restore-snapshot`, revisions start far ahead and all earlier ones count as compacted.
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

TEST_F(EtcdStoreTest, AlarmThatEtcdCannotRecordSurvivesARestartAndCannotBeCleared) {
  start();
  const auto backup = etcd_.save();
  committed("a", "lost");
  etcd_.restore(backup);
  etcd_.no_space = true;
  world_.run_for(5s);
  EXPECT_FALSE(run(store_->clear_alarm()));
  stop();
  open();
  EXPECT_EQ(store_->health().alarm, "rewound");
  etcd_.no_space = false;
  world_.run_for(10s);
  EXPECT_TRUE(run(store_->clear_alarm()));
}

TEST_F(EtcdStoreTest, SecondRollbackRaisesTheAlarmWhoseRecordItRemoved) {
  start();
  const auto backup = etcd_.save();
  for (int restores = 0; restores < 2; ++restores) {
    committed("a", "lost");
    etcd_.restore(backup);
    world_.run_for(5s);
    EXPECT_EQ(get("alarm/rewound"), "{}");
    EXPECT_EQ(store_->health().alarm, "rewound");
  }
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
}  // namespace hansa::meta::etcd::testing::alarm_test
