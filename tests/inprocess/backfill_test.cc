// How a blob gets to all members: from who has it and from who is still receiving it, on simulated members.
#include <list>

#include "registry/testing/test_cluster.h"

namespace hansa::registry::testing {
namespace {

using namespace std::chrono_literals;

const std::string large(4'000'000, 'g');

class ClusterFill : public ::testing::Test {
 protected:
  static io::Task<void> fill(Member* member, oci::Digest wanted, std::vector<Result<void>>* done) {
    done->push_back(co_await member->copies->fill(std::move(wanted)));
  }
  // All of these at once; how many got it.
  std::size_t fill_all(const std::vector<std::string>& ids, const oci::Digest& wanted) {
    std::vector<Result<void>> done;
    std::list<io::TaskScope> scopes;
    for (const auto& id : ids) {
      scopes.emplace_back(fixture[id].executor).spawn("fill", fill(&fixture[id], wanted, &done));
    }
    EXPECT_TRUE(fixture.shared.world.run_until([&] { return done.size() == ids.size(); }, 5min));
    for (auto& scope : scopes) EXPECT_EQ(scope.running(), 0U);
    return static_cast<std::size_t>(std::ranges::count_if(done, [](const auto& one) { return one.has_value(); }));
  }
  struct Spread {
    std::vector<std::string> holders;
    std::vector<std::string> lack;
  };
  Spread spread(const oci::Digest& wanted) {
    Spread out;
    for (const std::string id : {"n1", "n2", "n3", "n4", "n5"}) {
      (fixture[id].has_file(wanted) ? out.holders : out.lack).push_back(id);
    }
    return out;
  }
  std::uint64_t served_growing() {
    std::uint64_t count = 0;
    for (const auto* id : {"n1", "n2", "n3", "n4", "n5"}) count += fixture[id].copies->served_growing();
    return count;
  }

  TestCluster fixture{5};
};

TEST_F(ClusterFill, ThreeMembersAtOnceAreFilledByOneBodyOfEachHolderAndByEachOther) {
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", large));
  ASSERT_EQ(fixture.copies_of(digest(large)), 2U);
  const auto lack = spread(digest(large)).lack;
  EXPECT_EQ(fill_all(lack, digest(large)), 3U);
  EXPECT_EQ(fixture.copies_of(digest(large)), 5U);
  EXPECT_LE(fixture["n1"].copies->served_whole(), 2U) << "the uploader gives no more than it must";
  EXPECT_GE(served_growing(), 1U);
  for (const auto& id : lack) {
    EXPECT_EQ(fixture[id].run(Member::read_all(fixture[id].run(fixture[id].blobs->open(digest(large))).value())), large);
    EXPECT_EQ(fixture[id].staged_files(), 0U);
  }
}

TEST_F(ClusterFill, WhatCameIsNotThrownAwayWhereEachSourceBrokeOffOnce) {
  int tried = 0;
  for (int round = 0; round < 12; ++round) {
    const std::string text = large + std::to_string(round);
    ASSERT_TRUE(fixture["n1"].push_blob("team/app", text));
    const std::string lacking = spread(digest(text)).lack.front();
    std::vector<Result<void>> done;
    io::TaskScope scope(fixture[lacking].executor);
    scope.spawn("fill", fill(&fixture[lacking], digest(text), &done));
    fixture.shared.world.run_for(std::chrono::milliseconds(1 + round));
    if (done.empty() && fixture[lacking].staged_files() > 0) {
      ++tried;
      fixture.network.isolate(io::NodeId(lacking));
      fixture.shared.world.run_for(20ms);
      fixture.network.heal();
    }
    ASSERT_TRUE(fixture.shared.world.run_until([&] { return !done.empty(); }, 10min)) << round;
    EXPECT_TRUE(done.front()) << round << ": " << describe(done.front().error());
    fixture.settle();
  }
  EXPECT_GT(tried, 3);
}

// Whoever they fetched from is cut off at many points: they go on from others, and never wait for each other for ever.
TEST_F(ClusterFill, ALostSourceAnywhereInTheChainIsReplacedAndNobodyWaitsForEver) {
  for (int round = 0; round < 30; ++round) {
    const std::string text = large + std::to_string(round);
    ASSERT_TRUE(fixture["n1"].push_blob("team/app", text));
    const auto lack = spread(digest(text)).lack;
    ASSERT_EQ(lack.size(), 3U);
    std::vector<Result<void>> done;
    std::list<io::TaskScope> scopes;
    for (const auto& id : lack)
      scopes.emplace_back(fixture[id].executor).spawn("fill", fill(&fixture[id], digest(text), &done));
    fixture.shared.world.run_for(std::chrono::milliseconds(round * 3));
    const std::string lost = lack[static_cast<std::size_t>(round) % 3];
    fixture.network.isolate(io::NodeId(lost));
    ASSERT_TRUE(fixture.shared.world.run_until([&] { return done.size() == 3; }, 10min)) << round;
    for (const auto& id : lack) {
      if (id == lost) continue;
      EXPECT_TRUE(fixture[id].has_file(digest(text))) << round << " " << id;
    }
    fixture.network.heal();
  }
}

TEST_F(ClusterFill, WhoRelaysAnUploadGivesNoLargeBlobToThoseForWhomNobodyWaits) {
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", large));
  const auto [holders, lack] = spread(digest(large));
  const auto busy = fixture["n1"].copies->relaying();
  const auto before = fixture["n1"].copies->served_whole();
  EXPECT_EQ(fill_all({lack.front()}, digest(large)), 1U);
  EXPECT_EQ(fixture["n1"].copies->served_whole(), before);
  // A client that waits is served all the same.
  fixture.network.isolate(io::NodeId(holders.back()));
  fixture.network.isolate(io::NodeId(lack.front()));
  EXPECT_EQ(fixture[lack[1]].pull_blob("team/app", digest(large)), large);
  EXPECT_EQ(fixture["n1"].copies->served_whole(), before + 1);
}

TEST_F(ClusterFill, AfterAWhileOfBusyMembersABlobIsFetchedAsIfSomebodyWaited) {
  TestCluster two(3);
  ASSERT_TRUE(two["n1"].push_blob("team/app", large));
  const std::string lacks = two["n2"].has_file(digest(large)) ? "n3" : "n2";
  const auto one = two["n1"].copies->relaying();
  const auto other = two[lacks == "n2" ? "n3" : "n2"].copies->relaying();
  EXPECT_TRUE(two[lacks].run(two[lacks].copies->fill(digest(large))));
  EXPECT_TRUE(two[lacks].has_file(digest(large)));
}

TEST_F(ClusterFill, WhileAllMembersAreBusyOnlyTheFirstOfManyBlobsWaitsForLong) {
  constexpr int blobs = 6;
  TestCluster three(3);
  three.set_layout({"n1", "n2"}, 2);
  for (int i = 0; i < blobs; ++i) ASSERT_TRUE(three["n1"].push_blob("team/app", large + std::to_string(i)));
  const auto one = three["n1"].copies->relaying();
  const auto other = three["n2"].copies->relaying();
  const auto began = three.shared.world.now();
  for (int i = 0; i < blobs; ++i) {
    EXPECT_TRUE(three["n3"].run(three["n3"].copies->fill(digest(large + std::to_string(i))))) << i;
  }
  EXPECT_LT(three.shared.world.now() - began, 20s);
}

TEST_F(ClusterFill, AClientThatComesWhileABlobWaitsForAFreeSlotMakesItUrgent) {
  TestCluster two(3);
  ASSERT_TRUE(two["n1"].push_blob("team/app", large));
  const std::string lacks = two["n2"].has_file(digest(large)) ? "n3" : "n2";
  const auto one = two["n1"].copies->relaying();
  const auto other = two[lacks == "n2" ? "n3" : "n2"].copies->relaying();
  std::vector<Result<void>> done;
  io::TaskScope scope(two[lacks].executor);
  scope.spawn("fill", fill(&two[lacks], digest(large), &done));
  two.shared.world.run_for(300ms);
  const auto began = two.shared.world.now();
  EXPECT_EQ(two[lacks].pull_blob("team/app", digest(large)), large);
  EXPECT_LT(two.shared.world.now() - began, 2s);
  EXPECT_TRUE(two.shared.world.run_until([&] { return done.size() == 1; }, 1min));
  two.shared.world.run_for(10ms);
}

// As many large blobs as n3 may fetch at a time lie with two members that answer nobody for a while.
class ClusterFillStalled : public ClusterFill {
 protected:
  ClusterFillStalled() {
    fixture.set_layout({"n1", "n2"}, 2);
    for (std::size_t i = 0; i < count; ++i) EXPECT_TRUE(fixture["n1"].push_blob("team/app", stalled(i)));
    fixture.set_layout({"n4", "n5"}, 2);
    EXPECT_TRUE(fixture["n4"].push_blob("team/app", "{}"));
    EXPECT_TRUE(fixture["n4"].push_blob("team/app", large));
    EXPECT_TRUE(fixture["n4"].push_manifest("team/app", "v1", manifest));
    for (const std::string id : {"n1", "n2"}) {
      fixture[id].alive.reset();  // so that they are asked last
      fixture.shared.world.run_until([&] { return fixture.shared.now().mod_of(catalog::keys::alive(id)).value() == 0; });
    }
    for (const std::string id : {"n1", "n2"}) fixture[id].executor.pause(10s);
  }
  static std::string stalled(std::size_t i) { return std::string(1'100'000, 's') + std::to_string(i); }
  static io::Task<void> stream(Member* member, oci::Digest wanted, std::vector<Result<void>>* done) {
    const auto begun = co_await member->copies->stream(std::move(wanted));
    done->push_back(begun ? Result<void>{} : Result<void>(begun.error()));
  }
  using Fetch = io::Task<void> (*)(Member*, oci::Digest, std::vector<Result<void>>*);
  // How long n3 takes for `pull` while it waits for all of them.
  io::Duration time_beside(Fetch fetch, const std::function<void()>& pull) {
    std::vector<Result<void>> done;
    io::TaskScope scope(fixture["n3"].executor);
    for (std::size_t i = 0; i < count; ++i) scope.spawn("stalled", fetch(&fixture["n3"], digest(stalled(i)), &done));
    fixture.shared.world.run_for(100ms);
    const auto began = fixture.shared.world.now();
    pull();
    const auto took = fixture.shared.world.now() - began;
    sim::run(fixture.shared.world, fixture["n3"].executor, scope.join());
    return took;
  }

  const std::size_t count = cluster::CopiesOptions{}.max_fetches;
  const std::string manifest = image("{}", {large});
};

TEST_F(ClusterFillStalled, AManifestDoesNotWaitForLayers) {
  const auto pull = [this] { EXPECT_EQ(fixture["n3"].pull("team/app", "v1"), manifest); };
  EXPECT_LT(time_beside(stream, pull), 1s);
}

TEST_F(ClusterFillStalled, AClientDoesNotWaitForWhatNobodyWaitsFor) {
  const auto pull = [this] { EXPECT_TRUE(fixture["n3"].pull_blob("team/app", digest(large)) == large); };
  EXPECT_LT(time_beside(fill, pull), 1s);
}

TEST_F(ClusterFill, ASourceThatSendsOtherBytesFoolsNobodyInTheChain) {
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", large));
  // Its file is exchanged together with its checksums, so that only the digest tells.
  const auto [holders, lack] = spread(digest(large));
  const std::string other(large.size(), 'x');
  const auto bad = digest(other);
  ASSERT_TRUE(fixture[holders[0]].run(fixture[holders[0]].blobs->put(bad, other)));
  for (const std::string end : {"", ".crc"}) {
    const auto from = Member::path_of(bad) + end;
    if (fixture[holders[0]].disk.info(from)) {
      ASSERT_TRUE(fixture[holders[0]].disk.rename(from, Member::path_of(digest(large)) + end));
    }
  }
  EXPECT_EQ(fill_all(lack, digest(large)), 3U);
  for (const auto& id : lack) {
    EXPECT_EQ(fixture[id].run(Member::read_all(fixture[id].run(fixture[id].blobs->open(digest(large))).value())), large);
  }
}

}  // namespace
}  // namespace hansa::registry::testing
