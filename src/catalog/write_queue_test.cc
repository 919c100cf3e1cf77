// Tests of operations that meet at a record: their order, their shared commits, and the turns of the nodes (ADR 46).
#include "catalog/write_queue.h"

#include <gtest/gtest.h>

#include <deque>

#include "base/io/scope.h"
#include "catalog/plan/plan_history.h"
#include "catalog/query/history.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::write_queue_test {
namespace {

// A catalog whose commits take `latency` to reach the store that it shares with the other nodes.
struct DistantNode final : meta::MetadataStore, ReadLeases {
  explicit DistantNode(testing::Fixture& fixture) : store(*fixture.store) {
    catalog = Catalog::open(
                  *this, [this] { return store.read(); }, fixture.view, fixture.clock, fixture.random, fixture.log)
                  .value();
    catalog->set_history(&rules);
    catalog->set_read_leases(this);
  }
  io::Task<Result<meta::CommitOutcome>> commit(meta::Commit commit) override {
    ++commits;
    if (!co_await io::sleep_for(latency)) co_return meta::CommitOutcome{};
    if (failure) co_return *failure;
    auto outcome = co_await store.commit(std::move(commit));
    if (commits == unanswered_commit) co_return meta::CommitOutcome{};
    co_return outcome;
  }
  Result<std::unique_ptr<meta::Snapshot>> snapshot() override { return store.snapshot(); }
  io::Task<Result<meta::BarrierResult>> barrier() override { return store.barrier(); }
  Result<std::unique_ptr<meta::Subscription>> follow(Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return store.follow(from, std::move(listener));
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return store.lease(ttl); }

  io::Task<Result<meta::BarrierResult>> begin_read(std::string_view, ReadDeadline) override { return barrier(); }
  bool is_stable(std::string_view, Revision) const override { return true; }
  io::Task<Result<void>> await_stable(std::string_view, Revision) override { co_return {}; }
  bool affects_readers(const meta::Commit&) const override { return true; }
  io::Task<Result<void>> await_commit(Revision) override {
    ++waits_for_readers;
    co_return {};
  }

  meta::sqlite::Store& store;
  const HistoryRules rules{.keeps_content = [](Snapshot&, const oci::RepositoryName&) { return Result<bool>(true); }};
  std::unique_ptr<Catalog> catalog;
  io::Duration latency = std::chrono::milliseconds(100);
  std::optional<Result<meta::CommitOutcome>> failure;  // If set, no commit reaches the store.
  int unanswered_commit = 0;  // The number of a commit that is applied although its outcome is unknown.
  int commits = 0;
  int waits_for_readers = 0;
};

struct QueuedWrites : ::testing::Test {
  QueuedWrites() { fixture.put("app", "first", testing::image({}), {"hot"}); }

  Planner moving(const std::string& id, const std::string& over = "") const {
    ManifestPut put = fixture.push("app", id, testing::image({}), {"hot"});
    if (!over.empty()) put.if_match = testing::digest(over);
    return [put](const Planning& planning) {
      auto plan = plan_put_manifest(planning, put);
      if (plan) plan->queues = true;
      return plan;
    };
  }
  static io::Task<void> submit(DistantNode& through, Planner planner, Result<Submitted>& result) {
    result = co_await through.catalog->submit(std::move(planner));
  }
  // Lets the operation reach the queue before the next one starts.
  void start(Planner planner, io::TaskScope* in = nullptr) {
    (in != nullptr ? *in : scope).spawn("push", submit(node, std::move(planner), results.emplace_back(Submitted{})));
    fixture.world.run_for(std::chrono::microseconds(500));
  }
  void finish() { sim::run(fixture.world, fixture.executor, scope.join()); }
  std::ptrdiff_t successes() const {
    return std::ranges::count_if(results, [](const Result<Submitted>& one) { return one && one->changed; });
  }
  oci::Digest tagged() { return fixture.now().tag(testing::name("app"), testing::tag("hot")).value()->manifest.digest; }
  io::Task<void> push_until(DistantNode& through, io::Duration end) {
    while (fixture.world.now() < end) {
      const auto done = co_await through.catalog->submit(moving(fixture.random.hex(8)));
      EXPECT_TRUE(done) << describe(done.error());
      if (!done) co_return;
    }
  }

  testing::Fixture fixture;
  DistantNode node{fixture};
  std::deque<Result<Submitted>> results;
  io::TaskScope scope{fixture.executor};
};

TEST_F(QueuedWrites, PushesToOneTagShareCommitsAndKeepTheirOrderInTheHistory) {
  constexpr std::size_t pushes = 1 + 2 * max_shared_operations;
  for (std::size_t i = 0; i < pushes; ++i) start(moving(std::to_string(i)));
  finish();
  ASSERT_EQ(successes(), std::ssize(results));
  EXPECT_EQ(node.commits, 3);
  EXPECT_EQ(node.waits_for_readers, successes());
  EXPECT_EQ(tagged(), testing::digest(std::to_string(pushes - 1)));
  auto view = fixture.now();
  const auto newest_first = History(view).changes_of(testing::name("app"), "hot", 2 * pushes).value();
  ASSERT_EQ(newest_first.size(), pushes);
  for (std::size_t i = 1; i < pushes; ++i) {
    const oci::Digest before = testing::digest(std::to_string(i - 1));
    EXPECT_EQ(newest_first[pushes - 1 - i].from, before);
    EXPECT_TRUE(view.manifest(testing::name("app"), before).value());
    EXPECT_LT(std::pair(results[i - 1]->revision, results[i - 1]->operation),
              std::pair(results[i]->revision, results[i]->operation))
        << "this is the order of events";
  }
}

TEST_F(QueuedWrites, EqualPushesAndEqualLinksShareACommit) {
  for (int i = 0; i < 10; ++i) start(moving("same"));
  for (int i = 0; i < 10; ++i) start(fixture.linking("app", "base"));
  finish();
  EXPECT_EQ(successes(), 20);
  EXPECT_EQ(node.commits, 4);
}

TEST_F(QueuedWrites, APreconditionSeesTheEarlierPushesOfItsCommit) {
  start(moving("first"));
  start(moving("a", "first"));
  start(moving("b", "first"));
  finish();
  EXPECT_EQ(tagged(), testing::digest("a"));
  ASSERT_FALSE(results[2]);
  EXPECT_EQ(results[2].error().code, ErrorCode::precondition);
}

TEST_F(QueuedWrites, APlanThatComparesAnUnseenWriteGetsTheNextCommit) {
  for (const char* id : {"a", "b", "c"}) {
    start([planner = moving(id)](const Planning& planning) -> Result<Plan> {
      HANSA_TRY(Plan plan, planner(planning));
      HANSA_RETURN_IF_ERROR(compare_unchanged(planning.view, keys::push_guard(testing::name("app")), *plan.commit));
      return plan;
    });
  }
  finish();
  EXPECT_EQ(successes(), 3);
  EXPECT_EQ(node.commits, 3);
}

TEST_F(QueuedWrites, ACancelledLeaderDoesNotFailItsFollowers) {
  io::TaskScope leaving(fixture.executor);
  start(moving("a"));
  start(moving("leader"), &leaving);
  start(moving("follower"));
  fixture.world.run_until([this] { return node.commits == 2; }, std::chrono::seconds(10));
  start(moving("withdrawn"), &leaving);
  sim::run(fixture.world, fixture.executor, leaving.close());
  finish();
  EXPECT_TRUE(results[2]);
  EXPECT_FALSE(results[3]);
  EXPECT_EQ(tagged(), testing::digest("follower"));
}

TEST_F(QueuedWrites, TheWaitBehindAHangingCommitIsLimited) {
  node.latency = 2 * max_queue_wait;
  start(moving("a"));
  start(moving("b"));
  finish();
  ASSERT_FALSE(results[1]);
  EXPECT_EQ(results[1].error().code, ErrorCode::unavailable);
  EXPECT_EQ(tagged(), testing::digest("a"));
}

TEST_F(QueuedWrites, InAnOutageTheWholeLineFailsWithItsLeader) {
  node.failure.emplace(make_error(ErrorCode::unavailable, "unreachable"));
  for (std::size_t i = 0; i < 2 * max_shared_operations; ++i) start(moving(std::to_string(i)));
  finish();
  EXPECT_EQ(successes(), 0);
  EXPECT_EQ(node.commits, 1);
}

TEST_F(QueuedWrites, NoPushIsSentBehindACommitThatTheStoreNeverConfirms) {
  node.failure.emplace(meta::CommitOutcome{});
  start(moving("a"));
  start(moving("b"));
  finish();
  ASSERT_TRUE(!results[0] && !results[1]);
  EXPECT_EQ(results[0].error().code, ErrorCode::ambiguous);
  EXPECT_EQ(results[1].error().code, ErrorCode::unavailable);
}

TEST_F(QueuedWrites, AnUnansweredCommitIsRecognizedByTheRecordsOfAFollower) {
  node.unanswered_commit = 2;
  for (int i = 0; i < 3; ++i) start(moving("same"));
  fixture.world.run_until([this] { return node.commits == 3; }, std::chrono::seconds(10));
  fixture.put("other", "later", testing::image({}), {"v1"});  // The commit is then no longer the last one.
  finish();
  EXPECT_EQ(successes(), 3);
}

TEST_F(QueuedWrites, TheSlowestNodeGetsItsShareOfABusyTag) {
  std::deque<DistantNode> nodes;
  for (const int latency_ms : {100, 110, 140}) {
    nodes.emplace_back(fixture).latency = std::chrono::milliseconds(latency_ms);
    fixture.must([latency_ms](const Planning& planning) -> Result<Plan> {
      return plan_replace(planning, keys::alive(std::to_string(latency_ms)), 0, Marker{});
    });
  }
  const io::Duration end = fixture.world.now() + std::chrono::seconds(4);
  for (std::size_t i = 0; i < 12; ++i) scope.spawn("client", push_until(nodes[i % nodes.size()], end));
  finish();
  EXPECT_GE(2 * nodes.back().waits_for_readers, nodes.front().waits_for_readers) << "each counts its pushes";
  for (const DistantNode& one : nodes) EXPECT_LT(one.commits, one.waits_for_readers);
}

}  // namespace
}  // namespace hansa::catalog::write_queue_test
