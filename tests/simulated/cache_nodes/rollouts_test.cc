// Many machines pull one large blob through their own cache nodes (docs/design/chains.md). The tests name the source of
// each transfer, and count its bytes.
#include <gmock/gmock.h>

#include "tests/simulated/cache_nodes/fleet.h"

namespace hansa::cache_nodes::rollouts_test {
namespace {

using namespace std::chrono_literals;
using testing::Contains;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::Not;

constexpr std::uint64_t size = MiB;
constexpr std::uint64_t rate = 64 * KiB;
constexpr io::Duration link_time = std::chrono::seconds(size / rate);

class CacheRollout : public testing::Test {
 protected:
  void start(std::size_t nodes, const NodeOptions& options = {}) {
    fleet.add_site(nodes, blob, options);
    fleet.limit_links(rate);
  }

  // The nodes join in the order of their names, so they form the chain a, b, c and so on.
  void begin_pulls() {
    for (auto& [name, machine] : fleet.machines) {
      fleet.begin_pull(machine, blob);
      fleet.world.run_for(110ms);
    }
  }

  void await_third() {
    ASSERT_TRUE(fleet.world.run_until([this] { return fleet.sent_by("store") >= size / 3; }, link_time));
  }

  // Returns the nodes whose clients did not get the blob.
  std::vector<std::string> finish_pulls() {
    fleet.finish_pulls();
    std::vector<std::string> failed;
    for (const Pull& pull : fleet.pulls) {
      if (!pull.succeeded()) failed.push_back(pull.node);
      EXPECT_FALSE(pull.is_complete && pull.has_wrong_bytes) << pull.node;
    }
    return failed;
  }

  // Returns the routes that were added after the first one of each node.
  std::vector<std::string> changes() const {
    std::vector<std::string> routes = fleet.routes();
    routes.erase(routes.begin(), routes.begin() + std::ssize(fleet.machines));
    return routes;
  }

  std::uint64_t read_by(const std::string& node, const std::string& from) const {
    std::uint64_t bytes = 0;
    for (const Transfer& one : fleet.transfers()) bytes += one.to == node && one.from == from ? one.read : 0;
    return bytes;
  }

  // Checks that each transfer to the nodes begins where the previous one ended, so that they read each byte once.
  void expect_resumed(std::string_view nodes) const {
    for (const char node : nodes) {
      std::uint64_t offset = 0;
      for (const Transfer& one : fleet.transfers()) {
        if (one.to != std::string(1, node)) continue;
        EXPECT_EQ(one.offset, offset) << one.from << ">" << one.to;
        offset += one.read;
      }
      EXPECT_EQ(offset, size) << node;
    }
  }

  double seconds_of(std::size_t pull) const { return std::chrono::duration<double>(*fleet.pulls[pull].took).count(); }

  void TearDown() override {
    if (!HasFailure()) return;
    for (const Transfer& one : fleet.transfers()) {
      std::cout << one.from << ">" << one.to << " from " << one.offset << ": " << one.read << " of " << one.sent
                << "\n";
    }
  }

  Fleet fleet;
  const Blob& blob = fleet.push(size);
};

TEST_F(CacheRollout, TheStoreAndEachNodeSendOneCopy) {
  start(6);
  begin_pulls();
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(fleet.routes(), ElementsAre("store>a", "a>b", "b>c", "c>d", "d>e", "e>f"));
  for (const Transfer& one : fleet.transfers()) EXPECT_EQ(one.sent, size);
  for (const Pull& pull : fleet.pulls) EXPECT_LT(*pull.took, link_time + 500ms);

  fleet.await_sites();
  for (const Json status = fleet.status(); const Json& node : status.at("cache_nodes")) {
    const bool is_owner = node["url"] == fleet["a"].url();
    EXPECT_EQ(node["store_bytes"], is_owner ? size : 0);
    EXPECT_EQ(node["peer_bytes"], is_owner ? 0 : size);
  }
}

TEST_F(CacheRollout, TheOwnerIsTheHeadWithoutAClientOfItsOwn) {
  start(3);
  for (const char* name : {"c", "b"}) {
    fleet.begin_pull(fleet[name], blob);
    fleet.world.run_for(200ms);
  }
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(fleet.routes(), ElementsAre("store>a", "a>c", "c>b"));
  expect_resumed("abc");
}

TEST_F(CacheRollout, SimultaneousPullsInPiecesCostNoMore) {
  constexpr std::uint64_t piece = size / 8;
  start(6);
  for (auto& [name, machine] : fleet.machines) {
    for (std::uint64_t offset = 0; offset < size; offset += piece) {
      fleet.begin_pull(machine, blob, {.offset = offset, .length = piece, .names_end = false});
    }
  }
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(changes(), IsEmpty());
  EXPECT_EQ(fleet.sent_by("store"), size);
  for (const auto& [name, machine] : fleet.machines) EXPECT_LE(fleet.sent_by(name), size) << name;
  expect_resumed("abcdef");
}

TEST_F(CacheRollout, TheReaderOfAKilledNodeTakesItsPlace) {
  start(5);
  begin_pulls();
  await_third();
  fleet["c"].kill();
  EXPECT_THAT(finish_pulls(), ElementsAre("c"));
  EXPECT_THAT(changes(), ElementsAre("b>d"));
  EXPECT_EQ(fleet.sent_by("store"), size);
  expect_resumed("abde");
}

TEST_F(CacheRollout, AKilledHeadIsReplacedOnce) {
  start(5);
  begin_pulls();
  await_third();
  fleet["a"].kill();
  EXPECT_THAT(finish_pulls(), ElementsAre("a"));
  EXPECT_THAT(changes(), ElementsAre("store>b"));
  expect_resumed("bcde");
  EXPECT_LT(seconds_of(4), 16.5);
}

TEST_F(CacheRollout, TheOthersContinueWhenTheOwnerAndAnotherNodeAreKilled) {
  start(6);
  begin_pulls();
  await_third();
  fleet["a"].kill();
  fleet["e"].kill();
  EXPECT_THAT(finish_pulls(), ElementsAre("a", "e"));
  // The new tracker knows only itself at first, and finds the end of the chain with the next reports.
  EXPECT_THAT(changes(), ElementsAre("store>b", "b>f", "d>f"));
  expect_resumed("bcdf");
}

TEST_F(CacheRollout, ADownloadOfACachedBlobContinuesAtTheStoreWhenTheOwnerIsKilled) {
  start(3);
  fleet.pull(fleet["a"], blob);
  fleet.begin_pull(fleet["c"], blob);
  fleet.world.run_for(link_time / 3);
  fleet["a"].kill();
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(fleet.routes(), ElementsAre("store>a", "a>c", "store>c")) << "the next owner would have to catch up";
  expect_resumed("c");
  EXPECT_EQ(fleet["c"].metric("fetched_bytes_total{source=\"store\"}"), size - read_by("c", "a"));
  EXPECT_GT(fleet["c"].metric("peer_failures_total"), 0U);
}

TEST_F(CacheRollout, AFrozenHeadIsReplacedOnce) {
  start(4);
  begin_pulls();
  await_third();
  fleet["a"].freeze(30s);
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(changes(), ElementsAre("store>b"));
  expect_resumed("abcd");
  EXPECT_LT(seconds_of(3), 16 + 7.5) << "a silent tracker is noticed within 7 s";
}

TEST_F(CacheRollout, AFrozenNodeIsBypassed) {
  start(5);
  begin_pulls();
  await_third();
  fleet["c"].freeze(30s);
  EXPECT_THAT(finish_pulls(), IsEmpty());
  // The frozen node still counts as live when its reader has fallen behind for two reports, so that moves to the end.
  EXPECT_THAT(changes(), ElementsAre("b>e", "e>d"));
  EXPECT_EQ(fleet.sent_by("store"), size);
  expect_resumed("abcde");
  EXPECT_LT(seconds_of(4), 16 + 4.5);
}

TEST_F(CacheRollout, ASlowNodeMovesToTheEnd) {
  start(4);
  fleet["b"].limit(rate / 4);
  begin_pulls();
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(changes(), ElementsAre("a>c", "d>b"));
  EXPECT_EQ(fleet.sent_by("store"), size);
  expect_resumed("abcd");
  EXPECT_LT(seconds_of(3), 16 + 3.5);
}

TEST_F(CacheRollout, ASlowHeadIsReplacedOnce) {
  start(4);
  fleet["a"].limit(rate / 4);
  begin_pulls();
  EXPECT_THAT(finish_pulls(), IsEmpty());
  // The slow node falls behind at the end of the chain too, and tries another source once one is free.
  EXPECT_THAT(changes(), ElementsAre("store>b", "d>a", "b>a"));
  expect_resumed("abcd");
  EXPECT_LT(seconds_of(3), 16 + 3.5);
}

TEST_F(CacheRollout, NodesThatCannotStoreTheBlobStillFormAChain) {
  start(4, {.cache_size = size / 2});
  begin_pulls();
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(fleet.routes(), ElementsAre("store>a", "a>b", "b>c", "c>d"));
  expect_resumed("abcd");
  for (auto& [name, machine] : fleet.machines) {
    EXPECT_THAT(machine.files(), IsEmpty());
    EXPECT_EQ(machine.metric("unstored_blob_bytes"), size);
  }
}

class StoreOutage : public CacheRollout, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(Seconds, StoreOutage, testing::Values(2, 25, 60));

TEST_P(StoreOutage, CostsNoRetryAndLosesNoProgress) {
  start(4);
  begin_pulls();
  await_third();
  fleet.kill_store();
  fleet.world.run_for(std::chrono::seconds(GetParam()));
  fleet.start_store();
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_LE(fleet.sent_by("store"), size + rate) << "the tracker may replace the head of a transfer that has been slow";
  expect_resumed("abcd");
}

TEST_F(CacheRollout, AllClientsAreCutIfTheStoreStaysAway) {
  start(4);
  begin_pulls();
  await_third();
  fleet.kill_store();
  EXPECT_THAT(finish_pulls(), ElementsAre("a", "b", "c", "d"));
  for (const Pull& pull : fleet.pulls) EXPECT_LT(*pull.took, 2min);
}

TEST_F(CacheRollout, TheClientOfADiskThatFillsContinuesFromTheOwner) {
  start(4);
  begin_pulls();
  await_third();
  fleet["c"].disk.fail({.call = sim::Call::write, .code = ErrorCode::out_of_space, .permanent = true});
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(changes(), Contains("a>c"));
  EXPECT_EQ(fleet.sent_by("store"), size);
  EXPECT_LT(read_by("c", "a"), size * 3 / 4);
  EXPECT_THAT(fleet["c"].files(), IsEmpty());
}

TEST_F(CacheRollout, TheVictimsOfWrongBytesStartAgainAsOneChainWithoutTheirCause) {
  start(4);
  fleet["a"].host.bodies_to_damage = 1;
  begin_pulls();
  EXPECT_THAT(finish_pulls(), ElementsAre("b", "c", "d"));
  fleet.pulls.clear();
  begin_pulls();
  EXPECT_THAT(finish_pulls(), IsEmpty());
  EXPECT_THAT(changes(), ElementsAre("store>b", "b>c", "c>d"));
  EXPECT_EQ(fleet.sent_by("store"), 2 * size);
  fleet.world.run_for(chain::report_interval);
  const auto accusation = Contains("a peer sent blob data that does not match the digest");
  EXPECT_THAT(fleet["b"].warnings(), accusation);
  EXPECT_THAT(fleet["c"].warnings(), Not(accusation));
}

TEST_F(CacheRollout, WrongBytesOfTheStoreAreNeitherServedNorStored) {
  fleet.add_site(2, blob);
  fleet.store_host.bodies_to_damage = 1000;
  for (auto& [name, machine] : fleet.machines) {
    EXPECT_FALSE(fleet.pull(machine, blob).is_complete);
    fleet.await_sites();
    EXPECT_THAT(machine.files(), IsEmpty());
  }
  fleet.store_host.bodies_to_damage = 0;
  for (auto& [name, machine] : fleet.machines) EXPECT_TRUE(fleet.pull(machine, blob).succeeded());
}

}  // namespace
}  // namespace hansa::cache_nodes::rollouts_test
