// Tests pulls through a node whose disk is full, on a simulated cluster.
#include "host/node/testing/test_cluster.h"

namespace hansa::registry::testing::full_disk_test {
namespace {

const std::string small_layer(300'000, 's');
const std::string layer(3'000'000, 'l');
const std::string large_layer(9'000'000, 'g');

class ClusterFullDisk : public ::testing::Test {
 protected:
  ClusterFullDisk() {
    full.disk.fail({.call = sim::Call::write, .code = ErrorCode::out_of_space, .permanent = true});
    for (const auto& content : {std::string("{}"), small_layer, layer, large_layer}) {
      EXPECT_TRUE(fixture["n1"].push_blob("team/app", content));
    }
    EXPECT_TRUE(fixture["n1"].push_manifest("team/app", "v1", manifest));
  }
  static io::Task<void> backfill(Member* member, oci::Digest wanted, std::optional<Result<void>>* done) {
    done->emplace(co_await member->replication->fetcher().backfill(std::move(wanted)));
  }
  static io::Task<void> read(Member* member, oci::Digest wanted, int* whole) {
    const auto got = co_await member->registry->get_blob(member->alice(), name("team/app"), std::move(wanted));
    if (got && got->reader->size() == small_layer.size()) ++*whole;
  }

  const std::string manifest = image("{}", {small_layer, layer, large_layer});
  TestCluster fixture{3};
  Member& full = fixture["n3"];
};

TEST_F(ClusterFullDisk, ServesBlobsThatItCannotStore) {
  const std::size_t staged = full.staged_files();
  EXPECT_EQ(full.pull("team/app", "v1"), manifest);
  for (const auto& content : {std::string("{}"), small_layer, layer, large_layer}) {
    EXPECT_TRUE(full.pull_blob("team/app", digest(content)) == content) << content.size();
    EXPECT_FALSE(full.has_file(digest(content)));
  }
  EXPECT_LE(full.staged_files(), staged);
}

// Otherwise every pull of the layer would be cut off halfway.
TEST_F(ClusterFullDisk, LayerThatFitsOnlyPartlyIsPassedThrough) {
  full.disk.clear_faults();
  const auto space = full.disk.space("/data").value();
  const std::uint64_t free_bytes = large_layer.size() / 2;
  full.disk.set_capacity((space.total - space.available + free_bytes) * 4 / 3);  // A quarter is reserved for metadata.
  EXPECT_TRUE(full.pull_blob("team/app", digest(large_layer)) == large_layer);
  EXPECT_FALSE(full.has_file(digest(large_layer)));
}

TEST_F(ClusterFullDisk, HeadByPusherFindsBlobsOnPeers) {
  for (const auto& content : {small_layer, large_layer}) {
    EXPECT_TRUE(full.run(full.registry->head_blob(full.alice(), name("team/app"), digest(content)))) << content.size();
  }
}

TEST_F(ClusterFullDisk, ConcurrentPullsShareOneFetch) {
  const int before = fixture.asked("blob.get");
  int whole = 0;
  io::TaskScope scope(full.executor);
  for (int i = 0; i < 500; ++i) scope.spawn("read", read(&full, digest(small_layer), &whole));
  sim::run(fixture.shared.world, full.executor, scope.join());
  EXPECT_EQ(whole, 500);
  EXPECT_LE(fixture.asked("blob.get") - before, 2)
      << "expected one failed fetch to disk and one shared fetch to memory";
}

TEST_F(ClusterFullDisk, PassThroughDoesNotCountAsBackfill) {
  std::optional<Result<void>> backfilled;
  io::TaskScope scope(full.executor);
  scope.spawn("backfill", backfill(&full, digest(small_layer), &backfilled));
  EXPECT_TRUE(full.pull_blob("team/app", digest(small_layer)) == small_layer);
  sim::run(fixture.shared.world, full.executor, scope.join());
  ASSERT_TRUE(backfilled);
  EXPECT_TRUE(fails_with(*backfilled, ErrorCode::out_of_space));
}

// Slow readers occupy memory. Further layers then pass from a replica without being held whole.
TEST_F(ClusterFullDisk, PassThroughMemoryIsLimited) {
  std::vector<BlobContent> slow;
  std::string content;
  for (std::uint64_t i = 0; i <= blob::max_uncached_memory / layer.size(); ++i) {
    content = layer + std::to_string(i);
    ASSERT_TRUE(fixture["n1"].push_blob("team/app", content));
    slow.push_back(full.get_blob("team/app", digest(content), {}).value());
  }
  EXPECT_FALSE(slow[10].reader->is_partial());
  EXPECT_TRUE(slow.back().reader->is_partial());
  EXPECT_TRUE(full.run(Member::read_all(slow.back().reader)) == content);
  EXPECT_EQ(full.pull("team/app", "v1"), manifest);
  slow.clear();
  EXPECT_TRUE(full.pull_blob("team/app", digest(layer)) == layer);
}

}  // namespace
}  // namespace hansa::registry::testing::full_disk_test
