#include "catalog/jobs/feed_consumer.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "sim/ports/meta_store.h"
#include "store/meta/feed.h"

namespace hansa::jobs::feed_consumer_test {
namespace {

using Keys = std::vector<std::string>;

// A simulated store with the real feed, whose history a test can end or replace.
class FedStore final : public meta::MetadataStore {
 public:
  explicit FedStore(sim::World& world)
      : records_(world, "store"), relay_(records_.follow(0, [this](const auto& set) { feed->publish(set); }).value()) {}
  Result<std::unique_ptr<meta::Snapshot>> snapshot() override { return records_.snapshot(); }
  io::Task<Result<meta::BarrierResult>> barrier() override { return records_.barrier(); }
  io::Task<Result<meta::CommitOutcome>> commit(meta::Commit commit) override { return records_.commit(commit); }
  Result<std::unique_ptr<meta::Subscription>> follow(meta::Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return feed->follow(from, std::move(listener));
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return records_.lease(ttl); }

  std::shared_ptr<meta::Feed> feed = std::make_shared<meta::Feed>(100, meta::default_history_bytes);

 private:
  sim::SimMetaStore records_;
  std::unique_ptr<meta::Subscription> relay_;
};

class FeedConsumerTest : public ::testing::Test {
 protected:
  FeedCursor put(const std::string& key) {
    const std::string operation = "op" + std::to_string(++commits);
    const meta::Commit commit{.operation = operation, .compares = {}, .puts = {{key, "v"}}, .deletes = {}};
    const auto outcome = sim::run(world, executor, store.commit(commit)).value();
    world.run_for(std::chrono::seconds(1));
    return {outcome.revision, operation};
  }
  FeedBatch take(std::size_t limit = 10) {
    FeedBatch batch = consumer.peek(limit);
    consumer.acknowledge(batch);
    return batch;
  }

  sim::World world{{.seed = 1}};
  sim::SimExecutor executor{world, "node"};
  FedStore store{world};
  FeedConsumer consumer{store, [](std::string_view key) { return key.starts_with("k"); }, 3};
  int commits = 0;
};

TEST_F(FeedConsumerTest, ContinuesAfterTheCursor) {
  const FeedCursor stored = put("k1");
  const FeedCursor second = put("k2");
  put("k3");
  const FeedCursor last = put("other");
  ASSERT_TRUE(consumer.start(stored));
  const FeedBatch batch = take(2);
  EXPECT_FALSE(batch.rescan);
  EXPECT_EQ(batch.keys, (Keys{"k1", "k2"})) << "the commit of the cursor is repeated when it is verified";
  EXPECT_EQ(batch.cursor, second);
  EXPECT_TRUE(consumer.has_processed(second.revision));
  EXPECT_FALSE(consumer.has_processed(last.revision));
  EXPECT_EQ(take().cursor, last);
  EXPECT_TRUE(consumer.has_processed(last.revision));
  EXPECT_FALSE(consumer.has_processed(last.revision + 1));
}

TEST_F(FeedConsumerTest, AsksForARescanUnlessTheHistoryContinuesTheCursor) {
  const FeedCursor first = put("k1");
  const FeedCursor second = put("k2");
  store.feed->restart({.revision = second.revision, .changes = {}});
  const FeedCursor third = put("k3");
  const FeedCursor fourth = put("k4");
  const auto rescans = [this](std::optional<FeedCursor> cursor) { return consumer.start(cursor) && take().rescan; };
  EXPECT_TRUE(rescans(std::nullopt));
  EXPECT_TRUE(rescans(first));
  EXPECT_TRUE(rescans(FeedCursor{third.revision, "restored"}));
  EXPECT_TRUE(rescans(FeedCursor{fourth.revision, "restored"}));
  EXPECT_TRUE(rescans(FeedCursor{fourth.revision + 1, "restored"}));
  for (const FeedCursor& cursor : {second, third, fourth}) EXPECT_FALSE(rescans(cursor));
}

TEST_F(FeedConsumerTest, AsksForARescanAfterAnOverflowAReloadOrARollback) {
  ASSERT_TRUE(consumer.start(put("k0")));
  put("k1");
  const FeedBatch before = consumer.peek(10);
  FeedCursor last;
  for (const char* key : {"k2", "k3", "k4", "k5"}) last = put(key);
  consumer.acknowledge(before);
  EXPECT_FALSE(consumer.has_processed(1));
  const FeedBatch after = take();
  EXPECT_TRUE(after.rescan);
  EXPECT_EQ(after.keys, Keys{"k5"});

  store.feed->restart({.revision = last.revision + 10, .changes = {}, .more = true});
  EXPECT_TRUE(take().rescan);
  store.feed->restart({.revision = 2, .changes = {meta::Change{}}});
  EXPECT_TRUE(take().rescan);
  EXPECT_FALSE(consumer.has_processed(3));
}

}  // namespace
}  // namespace hansa::jobs::feed_consumer_test
