// Which blobs the cache nodes keep, and what the store node sends because of that.
#include <gmock/gmock.h>

#include "tests/simulated/cache_nodes/fleet.h"

namespace hansa::cache_nodes::disks_test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;

constexpr std::uint64_t blob_size = 20'000;

class CacheDisks : public testing::Test {
 protected:
  void start(std::initializer_list<const char*> names, std::uint64_t blobs_per_node) {
    for (const char* name : names) fleet.add(name, {.cache_size = blobs_per_node * blob::cached_file_size(blob_size)});
    fleet.await_sites();
  }

  std::vector<const Blob*> push_owned_by(const std::string& owner, std::size_t count) {
    std::vector<const Blob*> blobs;
    while (blobs.size() < count) {
      if (const Blob& blob = fleet.push(blob_size); &fleet.owner_of(blob) == &fleet[owner]) blobs.push_back(&blob);
    }
    return blobs;
  }

  void pull_all(const std::string& node, const std::vector<const Blob*>& blobs) {
    for (const Blob* blob : blobs) EXPECT_TRUE(fleet.pull(fleet[node], *blob).succeeded());
  }

  std::vector<bool> kept(const std::string& node, const std::vector<const Blob*>& blobs) {
    std::vector<bool> found;
    for (const Blob* blob : blobs) found.push_back(fleet[node].has(*blob));
    return found;
  }

  Fleet fleet;
};

TEST_F(CacheDisks, OfASiteAddUp) {
  start({"a", "b", "c"}, 4);
  const std::array shares{push_owned_by("a", 3), push_owned_by("b", 3), push_owned_by("c", 3)};
  for (auto& [name, machine] : fleet.machines) {
    for (const auto& share : shares) pull_all(name, share);
    EXPECT_EQ(machine.files().size(), 4U);
  }
  EXPECT_EQ(fleet.sent_by("store"), 9 * blob_size);
}

TEST_F(CacheDisks, EvictTheBlobsOfOtherOwnersFirstAndThenTheLeastRecentlyUsed) {
  start({"a", "b"}, 3);
  const auto own = push_owned_by("a", 4);
  const auto foreign = push_owned_by("b", 3);
  pull_all("a", {own[0], own[1]});
  pull_all("a", foreign);
  EXPECT_THAT(kept("a", own), ElementsAre(true, true, false, false));
  EXPECT_THAT(kept("a", foreign), ElementsAre(false, false, true));

  pull_all("a", {own[2], own[0], own[3]});
  EXPECT_THAT(kept("a", own), ElementsAre(true, false, true, true));
  EXPECT_THAT(kept("a", foreign), ElementsAre(false, false, false));
  EXPECT_EQ(fleet["a"].metric("evictions_total"), 4U);
  EXPECT_EQ(fleet.sent_by("store"), 7 * blob_size);
}

TEST_F(CacheDisks, OutlastARestartExceptForADamagedFile) {
  start({"a"}, 3);
  const auto blobs = push_owned_by("a", 2);
  pull_all("a", blobs);
  fleet["a"].stop();
  fleet["a"].disk.flip(fleet["a"].files().at(0), blob_size / 2);
  fleet["a"].start();

  EXPECT_EQ(fleet.pull(fleet["a"], *blobs[0]).received, 0U);
  pull_all("a", blobs);
  EXPECT_EQ(fleet.sent_by("store"), 3 * blob_size);
  EXPECT_EQ(fleet["a"].metric("disk_errors_total"), 1U);
}

TEST_F(CacheDisks, ARangeOfALargeBlobDoesNotWaitForTheCopy) {
  constexpr std::uint64_t size = cache::max_awaited_bytes + 1;
  const Part tail{.offset = size - 1000, .length = 1000};
  const Blob& blob = fleet.push(size);
  Machine& node = fleet.add("a");
  fleet.limit_links(4 * MiB);

  const Pull& early = fleet.pull(node, blob, tail);
  EXPECT_TRUE(early.succeeded());
  EXPECT_LT(*early.took, 200ms);
  fleet.world.run_for(5s);
  EXPECT_TRUE(fleet.pull(node, blob, tail).succeeded());
  EXPECT_EQ(fleet.sent_by("store"), size + 1000) << "the store node sends the range only until the copy is complete";
}

}  // namespace
}  // namespace hansa::cache_nodes::disks_test
