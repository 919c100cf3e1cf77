// Tests backfill on a simulated cluster. A node fetches a blob from peers that have it or are still receiving it.
#include <list>

#include "host/node/testing/test_cluster.h"

namespace hansa::registry::testing::backfill_test {
namespace {

using namespace std::chrono_literals;

const std::string large(4'000'000, 'g');

class ClusterBackfill : public ::testing::Test {
 protected:
  static io::Task<void> backfill(Member* member, oci::Digest wanted, std::vector<Result<void>>* done) {
    done->push_back(co_await member->replication->fetcher().backfill(std::move(wanted)));
  }
  // Backfills the blob on all given nodes concurrently and returns the number of successes.
  std::size_t backfill_all(const std::vector<std::string>& ids, const oci::Digest& wanted) {
    std::vector<Result<void>> done;
    std::list<io::TaskScope> scopes;
    for (const auto& id : ids) {
      scopes.emplace_back(fixture[id].executor).spawn("backfill", backfill(&fixture[id], wanted, &done));
    }
    EXPECT_TRUE(fixture.shared.world.run_until([&] { return done.size() == ids.size(); }, 5min));
    for (auto& scope : scopes) EXPECT_EQ(scope.running(), 0U);
    return static_cast<std::size_t>(std::ranges::count_if(done, [](const auto& one) { return one.has_value(); }));
  }
  struct Spread {
    std::vector<std::string> with_replica;
    std::vector<std::string> lack;
  };
  Spread spread(const oci::Digest& wanted) {
    Spread out;
    for (const std::string id : {"n1", "n2", "n3", "n4", "n5"}) {
      (fixture[id].has_file(wanted) ? out.with_replica : out.lack).push_back(id);
    }
    return out;
  }
  std::uint64_t served_partial() {
    std::uint64_t count = 0;
    for (const auto* id : {"n1", "n2", "n3", "n4", "n5"}) count += fixture[id].replication->chains().served_partial();
    return count;
  }

  TestCluster fixture{5};
};

TEST_F(ClusterBackfill, ConcurrentBackfillsFetchFromEachOther) {
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", large));
  ASSERT_EQ(fixture.replica_count(digest(large)), 2U);
  const auto lack = spread(digest(large)).lack;
  EXPECT_EQ(backfill_all(lack, digest(large)), 3U);
  EXPECT_EQ(fixture.replica_count(digest(large)), 5U);
  EXPECT_EQ(fixture["n1"].replication->chains().served_whole(), 0U) << "it may be relaying the next upload";
  EXPECT_EQ(served_partial(), 2U);
  for (const auto& id : lack) {
    EXPECT_EQ(fixture[id].run(Member::read_all(fixture[id].run(fixture[id].blobs->open(digest(large))).value())),
              large);
    EXPECT_EQ(fixture[id].staged_files(), 0U);
  }
}

TEST_F(ClusterBackfill, ProgressIsKeptWhenEverySourceFailsOnce) {
  int tried = 0;
  for (int round = 0; round < 12; ++round) {
    const std::string text = large + std::to_string(round);
    ASSERT_TRUE(fixture["n1"].push_blob("team/app", text));
    const std::string lacking = spread(digest(text)).lack.front();
    std::vector<Result<void>> done;
    io::TaskScope scope(fixture[lacking].executor);
    scope.spawn("backfill", backfill(&fixture[lacking], digest(text), &done));
    fixture.shared.world.run_for(std::chrono::milliseconds(10 + 2 * round));
    const auto partial = fixture[lacking].replication->fetcher().in_flight().find_partial({.digest = digest(text)});
    if (partial && partial->written() > 0) {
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

// A source is isolated at many different points. The other nodes must switch sources and must not deadlock.
TEST_F(ClusterBackfill, LostSourceInChainIsReplacedWithoutDeadlock) {
  for (int round = 0; round < 30; ++round) {
    const std::string text = large + std::to_string(round);
    ASSERT_TRUE(fixture["n1"].push_blob("team/app", text));
    const auto lack = spread(digest(text)).lack;
    ASSERT_EQ(lack.size(), 3U);
    std::vector<Result<void>> done;
    std::list<io::TaskScope> scopes;
    for (const auto& id : lack)
      scopes.emplace_back(fixture[id].executor).spawn("backfill", backfill(&fixture[id], digest(text), &done));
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

TEST_F(ClusterBackfill, RateLimitOfABackfillDoesNotThrottleAClientBehindIt) {
  for (const std::string id : {"n3", "n4", "n5"}) {
    fixture.stop(id, false);
    fixture[id].replication_options.backfill_rate = 100'000;
    fixture[id].start();
  }
  fixture.set_layout({"n1", "n2"}, 2);
  fixture.settle();
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", large));
  for (const std::string id : {"n3", "n4"}) {
    fixture.shared.world.run_for(100ms);
    fixture[id].replication->fetcher().start_backfill(digest(large));
  }
  fixture.shared.world.run_for(500ms);
  const auto began = fixture.shared.world.now();
  const auto reader = fixture["n5"].run(fixture["n5"].replication->fetcher().fetch(digest(large)));
  EXPECT_TRUE(reader);
  EXPECT_EQ(fixture["n4"].replication->chains().served_partial(), 1U) << "the client is at the end of the chain";
  EXPECT_LT(fixture.shared.world.now() - began, 8s) << "the limit alone would take 40 s";
}

// Two paused nodes store as many large blobs as n3 may fetch concurrently.
class ClusterBackfillStalled : public ClusterBackfill {
 protected:
  ClusterBackfillStalled() {
    fixture.set_layout({"n1", "n2"}, 2);
    for (std::size_t i = 0; i < count; ++i) EXPECT_TRUE(fixture["n1"].push_blob("team/app", stalled(i)));
    fixture.set_layout({"n4", "n5"}, 2);
    EXPECT_TRUE(fixture["n4"].push_blob("team/app", "{}"));
    EXPECT_TRUE(fixture["n4"].push_blob("team/app", large));
    EXPECT_TRUE(fixture["n4"].push_manifest("team/app", "v1", manifest));
    for (const std::string id : {"n1", "n2"}) {
      fixture[id].alive.reset();  // Nodes without a liveness lease are asked last.
      fixture.shared.world.run_until(
          [&] { return fixture.shared.now().mod_of(catalog::keys::alive(id)).value() == 0; });
    }
    for (const std::string id : {"n1", "n2"}) fixture[id].executor.pause(10s);
  }
  static std::string stalled(std::size_t i) { return std::string(1'100'000, 's') + std::to_string(i); }
  static io::Task<void> stream(Member* member, oci::Digest wanted, std::vector<Result<void>>* done) {
    const auto begun = co_await member->replication->fetcher().stream(std::move(wanted));
    done->push_back(begun ? Result<void>{} : Result<void>(begun.error()));
  }
  using Fetch = io::Task<void> (*)(Member*, oci::Digest, std::vector<Result<void>>*);
  // Returns how long `pull` takes while n3 is waiting for all the stalled blobs.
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

  const std::size_t count = fixture["n3"].replication_options.max_fetches;
  const std::string manifest = image("{}", {large});
};

TEST_F(ClusterBackfillStalled, ManifestPullDoesNotWaitForLayerFetches) {
  const auto pull = [this] { EXPECT_EQ(fixture["n3"].pull("team/app", "v1"), manifest); };
  EXPECT_LT(time_beside(stream, pull), 1s);
}

TEST_F(ClusterBackfillStalled, ClientPullDoesNotWaitForBackfills) {
  const auto pull = [this] { EXPECT_TRUE(fixture["n3"].pull_blob("team/app", digest(large)) == large); };
  EXPECT_LT(time_beside(backfill, pull), 1s);
}

TEST_F(ClusterBackfillStalled, QueuedBackfillStartsWhenAClientJoinsIt) {
  const auto pull = [this] {
    fixture["n3"].replication->fetcher().start_backfill(digest(large));
    fixture.shared.world.run_for(100ms);
    EXPECT_TRUE(fixture["n3"].pull_blob("team/app", digest(large)) == large);
  };
  EXPECT_LT(time_beside(backfill, pull), 2s);
}

TEST_F(ClusterBackfill, WrongBytesFromSourceDoNotSpread) {
  ASSERT_TRUE(fixture["n1"].push_blob("team/app", large));
  // The checksum file is replaced too, so only the digest reveals the wrong content.
  const auto [with_replica, lack] = spread(digest(large));
  const std::string other(large.size(), 'x');
  const auto bad = digest(other);
  ASSERT_TRUE(fixture[with_replica[0]].run(fixture[with_replica[0]].blobs->put(bad, other)));
  for (const std::string end : {"", ".crc"}) {
    const auto from = Member::path_of(bad) + end;
    if (fixture[with_replica[0]].disk.info(from)) {
      ASSERT_TRUE(fixture[with_replica[0]].disk.rename(from, Member::path_of(digest(large)) + end));
    }
  }
  EXPECT_EQ(backfill_all(lack, digest(large)), 3U);
  for (const auto& id : lack) {
    EXPECT_EQ(fixture[id].run(Member::read_all(fixture[id].run(fixture[id].blobs->open(digest(large))).value())),
              large);
  }
}

}  // namespace
}  // namespace hansa::registry::testing::backfill_test
