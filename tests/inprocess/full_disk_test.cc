// Pulls through a member whose disk is full, on simulated members.
#include "registry/testing/test_cluster.h"

namespace hansa::registry::testing {
namespace {

const std::string small_layer(300'000, 's');
const std::string layer(3'000'000, 'l');
const std::string large_layer(9'000'000, 'g');

class ClusterFull : public ::testing::Test {
 protected:
  ClusterFull() {
    full.disk.fail({.call = sim::Call::write, .code = ErrorCode::out_of_space, .for_ever = true});
    for (const auto& content : {std::string("{}"), small_layer, layer, large_layer}) {
      EXPECT_TRUE(fixture["n1"].push_blob("team/app", content));
    }
    EXPECT_TRUE(fixture["n1"].push_manifest("team/app", "v1", manifest));
  }
  static io::Task<void> fill(Member* member, oci::Digest wanted, std::optional<Result<void>>* done) {
    done->emplace(co_await member->copies->fill(std::move(wanted)));
  }
  static io::Task<void> read(Member* member, oci::Digest wanted, int* whole) {
    const auto got = co_await member->registry->get_blob(member->alice(), name("team/app"), std::move(wanted));
    if (got && got->reader->size() == small_layer.size()) ++*whole;
  }

  const std::string manifest = image("{}", {small_layer, layer, large_layer});
  TestCluster fixture{3};
  Member& full = fixture["n3"];
};

TEST_F(ClusterFull, WhatWasPushedSinceItsDiskIsFullIsPulledThroughItAllTheSame) {
  const std::size_t staged = full.staged_files();
  EXPECT_EQ(full.pull("team/app", "v1"), manifest);
  for (const auto& content : {std::string("{}"), small_layer, layer, large_layer}) {
    EXPECT_TRUE(full.pull_blob("team/app", digest(content)) == content) << content.size();
    EXPECT_FALSE(full.has_file(digest(content)));
  }
  EXPECT_LE(full.staged_files(), staged);
}

// Else its client would be cut off halfway, each time that it asks.
TEST_F(ClusterFull, ALayerOfWhichOnlyAPartHasRoomPassesThroughAsWell) {
  full.disk.clear_faults();
  const auto space = full.disk.space("/data").value();
  const std::uint64_t room = large_layer.size() / 2;
  full.disk.set_capacity((space.total - space.available + room) * 4 / 3);  // a quarter is left to the metadata
  EXPECT_TRUE(full.pull_blob("team/app", digest(large_layer)) == large_layer);
  EXPECT_FALSE(full.has_file(digest(large_layer)));
}

TEST_F(ClusterFull, APusherIsNotToldThatBlobsAreMissing) {
  for (const auto& content : {small_layer, large_layer}) {
    EXPECT_TRUE(full.run(full.registry->head_blob(full.alice(), name("team/app"), digest(content)))) << content.size();
  }
}

TEST_F(ClusterFull, AllWhoAskAtTheSameTimeShareTheBytes) {
  const int before = fixture.asked("blob.get");
  int whole = 0;
  io::TaskScope scope(full.executor);
  for (int i = 0; i < 500; ++i) scope.spawn("read", read(&full, digest(small_layer), &whole));
  sim::run(fixture.shared.world, full.executor, scope.join());
  EXPECT_EQ(whole, 500);
  EXPECT_LE(fixture.asked("blob.get") - before, 2) << "one for the disk, which refused, and one for all";
}

TEST_F(ClusterFull, WhatAClientGotFromMemoryDoesNotCountAsKept) {
  std::optional<Result<void>> filled;
  io::TaskScope scope(full.executor);
  scope.spawn("fill", fill(&full, digest(small_layer), &filled));
  EXPECT_TRUE(full.pull_blob("team/app", digest(small_layer)) == small_layer);
  sim::run(fixture.shared.world, full.executor, scope.join());
  ASSERT_TRUE(filled);
  EXPECT_TRUE(fails_with(*filled, ErrorCode::out_of_space));
}

// Slow readers keep what they read: further ones are refused, and manifests still find room.
TEST_F(ClusterFull, TheMemoryForItIsBounded) {
  std::vector<BlobContent> slow;
  std::optional<Error> refused;
  for (std::uint64_t i = 0; i <= cluster::max_unkept_memory / layer.size() && !refused; ++i) {
    const std::string content = layer + std::to_string(i);
    ASSERT_TRUE(fixture["n1"].push_blob("team/app", content));
    auto got = full.ask_blob("team/app", digest(content), {});
    if (got) {
      slow.push_back(*std::move(got));
    } else {
      refused = got.error();
    }
  }
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->code, ErrorCode::too_many);
  EXPECT_GT(slow.size(), 10U);
  EXPECT_EQ(full.pull("team/app", "v1"), manifest);
  slow.clear();
  EXPECT_TRUE(full.pull_blob("team/app", digest(layer)) == layer);
}

}  // namespace
}  // namespace hansa::registry::testing
