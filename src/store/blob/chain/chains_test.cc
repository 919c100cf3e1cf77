// Tests whole chains on virtual time. HANSA_SEEDS=1-500 selects the seeds of the last test.
#include <gtest/gtest.h>

#include <cstdlib>

#include "store/blob/chain/testing/simulated_group.h"
#include "store/blob/fetch/origin_outage.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::chain::testing::chains_test {
namespace {

using Node = SimulatedGroup::Node;
constexpr std::size_t layer_size = 600'000;
constexpr std::size_t large_size = blob::large_buffer_size;

class Rollout : public ::testing::Test {
 protected:
  // The nodes begin in the order of their numbers.
  void start(std::size_t size = layer_size, io::Duration link_time = 10s) {
    blob = &group.add_blob(size, link_time);
    for (std::size_t node = 0; node < group.nodes.size(); ++node) group.pull(node, 0, node * 50ms);
  }
  // Returns the time of the last pull, other than that of `except`, as a multiple of the link's time.
  double finish(const Node* except = nullptr) {
    EXPECT_TRUE(group.world.run_until([&] { return group.all_finished(); }, 30min));
    io::Duration last{};
    for (const Pull& pull : group.pulls) {
      EXPECT_FALSE(pull.got_wrong_blob);
      if (&group.nodes[pull.node] != except && pull.finished) last = std::max(last, *pull.finished);
    }
    return std::chrono::duration<double>(last) / blob->link_time;
  }
  double most_sent() const {
    return static_cast<double>(std::ranges::max_element(group.nodes, {}, &Node::sent)->sent) /
           static_cast<double>(blob->content.size());
  }
  int most_attempts() const { return std::ranges::max(group.pulls, {}, &Pull::attempts).attempts; }
  Node& owner() { return *group.ranked(0).front(); }
  Node& middle() { return &owner() == &group.nodes[5] ? group.nodes[6] : group.nodes[5]; }

  SimulatedGroup group{1, 12};
  TestBlob* blob = nullptr;
};

TEST_F(Rollout, EachNodeSendsOneCopy) {
  start();
  EXPECT_LT(finish(), 1.15);
  EXPECT_EQ(blob->origin_copies(), 1);
  EXPECT_EQ(most_sent(), 1);
}

TEST_F(Rollout, ALonePullNeedsOneRequest) {
  blob = &group.add_blob(layer_size, 500ms);
  for (const Node* node : {group.ranked(0)[3], group.ranked(0)[4]}) {
    group.pull(std::stoul(node->name.substr(1)), 0, 100ms);
    EXPECT_TRUE(group.world.run_until([&] { return node->sources.contains(0); }, 1s));
    EXPECT_EQ(node->calls, 1U);
    finish();
  }
  EXPECT_EQ(blob->origin_copies(), 1);
}

TEST_F(Rollout, ASmallBlobUsesAWideTree) {
  start(max_bytes_per_source / 4);
  finish();
  EXPECT_EQ(most_sent(), 4);
  EXPECT_EQ(blob->origin_copies(), 1);
}

TEST_F(Rollout, TheDeathOfTheHeadSendsOneNodeToTheOrigin) {
  start();
  group.world.run_for(3500ms);
  group.kill(owner());
  EXPECT_LT(finish(), 1.2);
  EXPECT_LT(blob->origin_copies(), 1.05);
  EXPECT_EQ(most_attempts(), 1);
}

// The new tracker has an empty list. If the rear part of the chain reports first, both parts are sent to the origin.
TEST_F(Rollout, TwoPartsOfAChainJoinAgainWithinTwoReports) {
  const auto reader_of = [&](const Node& source) -> Node& {
    return *std::ranges::find_if(
        group.nodes, [&](const Node& node) { return node.sources.contains(0) && node.sources.at(0) == &source; });
  };
  start();
  group.world.run_for(2500ms);
  Node& front = reader_of(owner());
  Node& between = reader_of(reader_of(front));
  between.sends_slower = 4;
  group.world.run_for(1s);
  group.freeze(front, 300ms);
  group.kill(between);
  group.kill(owner());
  EXPECT_LT(finish(), 1.4);
  EXPECT_GT(blob->origin_copies(), 1.05) << "the rear part has not used the origin";
  EXPECT_LT(blob->origin_copies(), 1.05 + 2.0 * report_interval / blob->link_time);
  EXPECT_EQ(most_attempts(), 1);
}

TEST_F(Rollout, TheTrackerCanWaitForAllReceivers) {
  start();
  middle().receives_slower = 2;
  const auto await_receivers = [&](Node& node, io::Duration limit) {
    const io::Duration began = group.world.now();
    EXPECT_TRUE(sim::run(group.world, node.executor, node.chains.await_receivers({blob->digest}, limit)));
    return group.world.now() - began;
  };
  group.world.run_for(1s);
  EXPECT_EQ(await_receivers(middle(), 1min), 0s);
  EXPECT_EQ(await_receivers(owner(), 2s), 2s);
  EXPECT_LT(await_receivers(owner(), 1min), 20s);
  EXPECT_TRUE(group.all_finished());
}

TEST_F(Rollout, AFrozenHeadIsBypassed) {
  start();
  group.world.run_for(3500ms);
  group.freeze(owner(), 5min);
  EXPECT_LT(finish(&owner()), 2);
  EXPECT_EQ(most_attempts(), 1);
}

TEST_F(Rollout, ASlowNodeMovesToTheEnd) {
  start();
  middle().receives_slower = middle().sends_slower = 4;
  EXPECT_LT(finish(&middle()), 1.5);
  EXPECT_EQ(blob->origin_copies(), 1);
}

TEST_F(Rollout, ANodeThatOnlySendsSlowlyIsBypassed) {
  start(layer_size, 60s);
  middle().sends_slower = 10;
  group.world.run_for(90s);
  EXPECT_LE(std::ranges::count_if(group.pulls, [](const Pull& pull) { return !pull.finished; }), 1);
}

TEST_F(Rollout, ASlowHeadIsReplaced) {
  start(layer_size, 20s);
  owner().receives_slower = owner().sends_slower = 4;
  EXPECT_LT(finish(&owner()), 1.4);
  EXPECT_LT(blob->origin_copies(), 1.1);
}

TEST_F(Rollout, ReplacingAHealthyHeadCostsLittle) {
  start(layer_size, 170s);
  EXPECT_LT(finish(), 1.05);
  EXPECT_LT(blob->origin_copies(), 1.03);
}

class DisputedOwner : public Rollout, public ::testing::WithParamInterface<std::tuple<std::size_t, std::size_t>> {};
INSTANTIATE_TEST_SUITE_P(Each, DisputedOwner,
                         ::testing::Combine(::testing::Values(min_tracked_size - 1, layer_size),
                                            ::testing::Values(2, 3)));

// The best nodes know that they have left the list, so each takes the next for the owner. The others ask the first.
TEST_P(DisputedOwner, DoesNotMakeNodesWaitForEachOther) {
  const auto [size, nodes_in_cycle] = GetParam();
  start(size);
  const std::vector<Node*> order = group.ranked(0);
  for (std::size_t node = 0; node + 1 < nodes_in_cycle; ++node) {
    for (std::size_t gone = 0; gone <= node; ++gone) std::erase(order[node]->known, order[gone]->name);
  }
  EXPECT_LT(finish(), 1.5);
  if (size >= min_tracked_size) {
    EXPECT_LE(blob->origin_copies(), nodes_in_cycle);
  }
}

TEST_F(Rollout, NodesWithoutSpaceForwardFromTheirWindows) {
  for (Node& node : group.nodes) node.is_full = true;
  start(2 * download_window_size);
  EXPECT_LT(finish(), 1.2);
  EXPECT_EQ(blob->origin_copies(), 1);
}

TEST_F(Rollout, ANodeReceivesWhileItWrites) {
  blob = &group.add_blob(4 * large_size, 8s);
  owner().store.disk.time_per_byte = blob->link_time / std::ssize(blob->content);
  group.pull(std::stoul(owner().name.substr(1)), 0, 0s);
  EXPECT_LT(finish(), 1.1);
}

TEST_F(Rollout, ALimitedNumberOfFastTransfersWriteInLargePieces) {
  Node& node = group.nodes[0];
  node.known = {node.name};
  node.store.disk.time_per_byte = 1us;
  constexpr std::size_t large_buffers = blob::max_large_buffer_memory / 2 / large_size;
  for (std::size_t number = 0; number <= large_buffers; ++number) {
    blob = &group.add_blob(large_size + MiB, 50ms);
    group.pull(0, number, 0s);
  }
  finish();
  const auto count_of = [&](std::size_t size) { return std::ranges::count(node.store.disk.writes, size); };
  EXPECT_EQ(count_of(large_size / 2), 2 * large_buffers) << "the first half of a buffer is written early";
  EXPECT_GE(count_of(blob::transfer_buffer_size), 10);
}

TEST_F(Rollout, AChainOutlastsAMinuteWithoutItsOrigin) {
  start();
  group.world.run_for(5s);
  group.restart_origin(1min);
  EXPECT_LT(finish(), 1.15 + 6.4) << "the head tries again at least every 4 s";
  EXPECT_EQ(most_attempts(), 1);
  EXPECT_EQ(blob->origin_copies(), 1);
}

TEST_F(Rollout, ATransferGivesUpOnAnOriginThatStaysAway) {
  blob = &group.add_blob(layer_size);
  const Pull& pull = group.pull(std::stoul(owner().name.substr(1)), 0, 0s);
  group.world.run_for(5s);
  group.restart_origin(10min);
  group.world.run_for(blob::max_origin_outage - 1s);
  EXPECT_EQ(pull.attempts, 1);
  group.world.run_for(6s);
  EXPECT_EQ(pull.attempts, 2);
}

TEST_F(Rollout, TheClientOfAFailedDiskContinuesFromTheOwner) {
  start();
  group.world.run_for(5s);
  middle().store.disk.is_broken = true;
  EXPECT_LT(finish(), 1.15);
  EXPECT_EQ(most_attempts(), 1);
  EXPECT_EQ(blob->origin_copies(), 1);
}

class SlowClient : public Rollout, public ::testing::WithParamInterface<std::tuple<std::size_t, io::Duration>> {};
INSTANTIATE_TEST_SUITE_P(Each, SlowClient,
                         ::testing::Combine(::testing::Values(0, 5), ::testing::Values<io::Duration>(500ms, 1min)));

TEST_P(SlowClient, OfANodeWithoutSpaceDoesNotThrottleTheOthers) {
  for (Node& node : group.nodes) node.is_full = true;
  const auto [slow, pause] = GetParam();
  group.nodes[slow].client_pause = pause;
  start(2 * download_window_size);
  group.world.run_for(20s);
  for (const Pull& pull : group.pulls) EXPECT_EQ(pull.finished.has_value(), pull.node != slow) << pull.node;
  EXPECT_LT(blob->origin_copies(), 3);
}

TEST_F(Rollout, TheVictimsOfWrongBytesStartAgainAsOneChain) {
  start();
  middle().lie = Lie::flips_bytes;
  EXPECT_LT(finish(), 2.3);
  EXPECT_EQ(most_attempts(), 2);
  EXPECT_EQ(blob->origin_copies(), 2);
}

// The parameters are the size of the blob, and whether the reader has no space for it.
class WrongBytes : public Rollout, public ::testing::WithParamInterface<std::tuple<std::size_t, bool>> {
 protected:
  void SetUp() override {
    blob = &group.add_blob(std::get<0>(GetParam()));
    reader().is_full = std::get<1>(GetParam());
    reader().known = {owner().name, reader().name};
  }
  Node& reader() { return *group.ranked(0)[1]; }
  void pull(std::size_t number) {
    group.pull(std::stoul(reader().name.substr(1)), number, 10s);
    finish();
  }
  bool reads_the_next_blob_from_the_owner() {
    while (group.blobs.size() == 1 || group.ranked(group.blobs.size() - 1).front() != &owner()) group.add_blob(1000);
    const std::uint64_t before = owner().sent;
    pull(group.blobs.size() - 1);
    return owner().sent > before;
  }
};
INSTANTIATE_TEST_SUITE_P(Each, WrongBytes,
                         ::testing::Combine(::testing::Values(min_tracked_size - 1, layer_size), ::testing::Bool()));

TEST_P(WrongBytes, OfTheOriginDoNotCountAgainstTheOwner) {
  blob->wrong_copies = 1;
  pull(0);
  EXPECT_TRUE(reads_the_next_blob_from_the_owner());
}

TEST_P(WrongBytes, OfTheOwnerItselfMakeTheReaderAvoidIt) {
  owner().lie = Lie::flips_bytes;
  pull(0);
  owner().lie = Lie::none;
  EXPECT_FALSE(reads_the_next_blob_from_the_owner());
}

TEST_F(Rollout, WindowsAndListsBeyondTheLimitsAreRefused) {
  Node& node = group.nodes[0];
  std::vector<std::shared_ptr<DownloadWindow>> windows;
  while (windows.size() <= max_windows) windows.push_back(node.chains.new_window(GiB));
  EXPECT_EQ(std::ranges::count(windows, nullptr), 1);
  const auto report = [&](std::size_t number) {
    const blob::FetchKey key{.digest = TestBlob{}.digest, .domain = std::to_string(number)};
    return sim::run(group.world, node.executor, node.chains.answer(key, node.name, "other", {.report = Report{}}, {}));
  };
  for (std::size_t number = 0; number < max_tracked_blobs; ++number) ASSERT_TRUE(report(number));
  EXPECT_EQ(report(max_tracked_blobs).error().code, ErrorCode::too_many);
  group.world.run_for(report_lifetime);
  EXPECT_TRUE(report(max_tracked_blobs)) << "the lists of silent receivers are removed";
}

class Liar : public Rollout, public ::testing::WithParamInterface<Lie> {};
INSTANTIATE_TEST_SUITE_P(Each, Liar,
                         ::testing::Values(Lie::claims_progress, Lie::claims_completion, Lie::sends_nothing));

TEST_P(Liar, DelaysTheOthersForABoundedTime) {
  start(layer_size, 25s);
  middle().lie = GetParam();
  middle().receives_slower = middle().sends_slower = 20;
  group.world.run_for(25s + 20s);
  for (const Pull& pull : group.pulls) EXPECT_TRUE(pull.finished || &group.nodes[pull.node] == &middle()) << pull.node;
}

// Applies one random fault, and returns how many further copies of each blob it may cost the origin.
int add_fault(SimulatedGroup& group, sim::SimRandom& random, bool& has_wrong_bytes) {
  const std::size_t blob = random.below(group.blobs.size());
  Node& node = random.one_in(3) ? *group.ranked(blob).front() : group.nodes[random.below(group.nodes.size())];
  switch (random.below(9)) {
    case 0: group.kill(node); break;
    case 1: group.freeze(node, std::chrono::milliseconds(random.between(500, 40'000))); break;
    case 2: node.receives_slower = node.sends_slower = 4; break;
    case 3: node.sends_slower = 4; break;
    case 4:
      if (node.lie == Lie::none) node.lie = static_cast<Lie>(random.between(1, 3));
      break;
    case 5:
      if (!std::exchange(has_wrong_bytes, true)) node.lie = Lie::flips_bytes;
      break;
    case 6: node.store.disk.is_broken = true; break;
    case 7:  // Only once, because two outages in a row may exceed blob::max_origin_outage.
      if (group.origin_away_until == 0s) group.restart_origin(std::chrono::seconds(random.between(1, 60)));
      break;
    default:  // Only some nodes learn that this one has left the list, or has returned.
      for (Node& other : group.nodes) {
        if (random.one_in(2) && std::erase(other.known, node.name) == 0) other.known.push_back(node.name);
      }
  }
  return 2;
}

void run_seed(std::uint64_t seed) {
  sim::SimRandom random(seed, "scenario");
  SimulatedGroup group(seed, random.between(3, 20));
  for (std::size_t count = random.between(1, 3); count > 0; --count) {
    const std::size_t size = random.one_in(12) ? download_window_size * 5 / 4 : random.between(5'000, layer_size);
    group.add_blob(size, std::chrono::seconds(random.between(2, 12)));
  }
  double allowed_copies = 1.1;
  for (Node& node : group.nodes) {
    node.is_full = seed % 4 == 0 && random.one_in(4);
    allowed_copies += node.is_full ? 2 : 0;
  }
  for (std::size_t node = 0; node < group.nodes.size(); ++node) {
    for (std::size_t blob = 0; blob < group.blobs.size(); ++blob) {
      group.pull(node, blob, std::chrono::milliseconds(random.below(random.one_in(5) ? 15'000 : 1'000)));
    }
  }
  bool has_wrong_bytes = false;
  io::Duration last_acyclic{};
  std::size_t faults = random.below(5);
  while (!group.all_finished() && group.world.now() < 5min) {
    if (faults > 0 && random.one_in(8)) {
      --faults;
      allowed_copies += add_fault(group, random, has_wrong_bytes);
    }
    group.world.run_for(250ms);
    if (!group.has_cycle()) last_acyclic = group.world.now();
    ASSERT_LT(group.world.now() - last_acyclic, 10s) << "nodes wait for each other";
  }
  for (const Pull& pull : group.pulls) {
    if (!group.deserves_blob(pull)) continue;
    EXPECT_TRUE(pull.finished && !pull.got_wrong_blob) << "n" << pull.node << ", blob " << pull.blob;
    EXPECT_LE(pull.attempts, has_wrong_bytes ? 2 : 1) << "n" << pull.node << ", blob " << pull.blob;
  }
  for (const TestBlob& blob : group.blobs) {
    // A blob without a list costs the origin little, so every node may ask for it if its owner fails.
    if (blob.content.size() >= min_tracked_size) {
      EXPECT_LE(blob.origin_copies(), allowed_copies) << group.nodes.size();
    }
  }
}

TEST(SeededRollouts, EveryClientFinishesAndTheOriginSendsAtMostTwoFurtherCopiesForEachFault) {
  const char* const setting = std::getenv("HANSA_SEEDS");
  const std::string seeds = setting != nullptr ? setting : "1-100";
  const std::uint64_t last = std::stoull(seeds.substr(seeds.find('-') + 1));
  for (std::uint64_t seed = std::stoull(seeds); seed <= last; ++seed) {
    SCOPED_TRACE("HANSA_SEEDS=" + std::to_string(seed));
    run_seed(seed);
  }
}

}  // namespace
}  // namespace hansa::chain::testing::chains_test
