// Tests that each batch of pull counts is counted once, with two nodes and a metadata store that rejects commits, loses
// replies and applies commits late.
#include "registry/maintenance/stats/counters.h"
#include "catalog/query/pulls.h"

#include <gtest/gtest.h>

#include <set>
#include <thread>

#include "base/io/wait.h"
#include "catalog/records/pull_records.h"
#include "catalog/testing/fixture.h"
#include "sim/ports/meta_store.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::maintenance::counters_test {
namespace {

using catalog::testing::digest;
using catalog::testing::name;
using catalog::testing::tag;

// The shared store as one node sees it. Reads come from the node's own lagging view.
class ReplicatedStore final : public meta::MetadataStore {
 public:
  ReplicatedStore(sim::SimMetaStore& shared, meta::sqlite::Replica& replica) : shared_(shared), replica_(replica) {
    const auto apply = [&replica](const meta::ChangeSet& changes) {
      EXPECT_TRUE(replica.apply(std::span(&changes, 1)));
    };
    feed_ = shared.follow(replica.position().revision, apply).value();
  }
  Result<std::unique_ptr<meta::Snapshot>> snapshot() override {
    HANSA_TRY(auto read, replica_.read());
    return std::unique_ptr<meta::Snapshot>(std::move(read));
  }
  io::Task<Result<meta::BarrierResult>> barrier() override {
    HANSA_CO_TRY(const auto barrier_result, co_await shared_.barrier());
    HANSA_CO_RETURN_IF_ERROR(co_await wait_for_revision(barrier_result.revision));
    co_return barrier_result;
  }
  io::Task<Result<meta::CommitOutcome>> commit(meta::Commit commit) override {
    HANSA_CO_TRY(const auto outcome, co_await shared_.commit(std::move(commit)));
    if (outcome.status == meta::CommitStatus::committed)
      HANSA_CO_RETURN_IF_ERROR(co_await wait_for_revision(outcome.revision));
    co_return outcome;
  }
  Result<std::unique_ptr<meta::Subscription>> follow(meta::Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return shared_.follow(from, std::move(listener));
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return shared_.lease(ttl); }

 private:
  io::Task<Result<void>> wait_for_revision(meta::Revision revision) {
    while (replica_.position().revision < revision) {
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(std::chrono::milliseconds(1)));
    }
    co_return {};
  }

  sim::SimMetaStore& shared_;
  meta::sqlite::Replica& replica_;
  std::unique_ptr<meta::Subscription> feed_;
};

// One process of a node.
struct NodeProcess {
  NodeProcess(sim::World& in, sim::SimMetaStore& shared, const std::string& node, int number, std::size_t early_reports,
              io::Disk* lasting_disk)
      : world(in),
        executor(in, node),
        clock(in, node),
        disk(in, node),
        random(in.random(node + std::to_string(number))) {
    EXPECT_TRUE(disk.make_directories("/data"));
    meta::sqlite::DatabaseOptions options;
    options.path = "/data/view.db";
    options.full_sync = false;
    replica = meta::sqlite::Replica::open(disk, clock, log, options, {&view}).value();
    store = std::make_unique<ReplicatedStore>(shared, *replica);
    catalog::Catalog::Read read = [this] { return replica->read(); };
    catalog = catalog::Catalog::open(*store, std::move(read), view, clock, random, log).value();
    counters = std::make_unique<Counters>(Counters::Ports{.catalog = *catalog,
                                                          .clock = clock,
                                                          .log = log,
                                                          .node = node,
                                                          .boot = "boot" + std::to_string(number),
                                                          .early_reports = early_reports,
                                                          .disk = lasting_disk,
                                                          .directory = "/data"});
    scope = std::make_unique<io::TaskScope>(executor);
    counters->run(*scope);
  }
  ~NodeProcess() { sim::run(world, executor, scope->close()); }
  void pull(const std::string& repository, const std::string& manifest) const {
    const auto version = tag("v1");
    counters->count_pull(name(repository), digest(manifest), &version);
  }

  sim::World& world;
  sim::SimExecutor executor;
  sim::SimClock clock;
  sim::SimDisk disk;
  sim::SimRandom random;
  NullLogger log;
  catalog::View view;
  std::unique_ptr<meta::sqlite::Replica> replica;
  std::unique_ptr<ReplicatedStore> store;
  std::unique_ptr<catalog::Catalog> catalog;
  std::unique_ptr<Counters> counters;
  std::unique_ptr<io::TaskScope> scope;
};

std::uint64_t pulls_in(const catalog::PullBatchRecord& batch) {
  std::uint64_t pulls = 0;
  for (const auto& [repository, counts] : batch.repositories) {
    for (const auto& [reference, count] : counts) pulls += reference.starts_with(':') ? 0 : count.pulls;
  }
  return pulls;
}

struct CountersFixture {
  explicit CountersFixture(std::uint64_t seed) : world({.seed = seed, .order = sim::Order::between_executors}) {
    audit = shared
                .follow(0,
                        [this](const meta::ChangeSet& changes) {
                          for (const auto& change : changes.changes) record_change(change);
                        })
                .value();
  }
  void record_change(const meta::Change& change) {
    const auto& now = change.now;
    if (change.deleted || !now.key.starts_with("pulls/") || now.version != 1) return;
    EXPECT_TRUE(batches.insert(now.key).second) << now.key << " was created twice";
    put += pulls_in(catalog::decode<catalog::PullBatchRecord>(now.value).value());
  }
  std::uint64_t folded() {
    auto view = shared.snapshot().value();
    std::uint64_t pulls = 0;
    for (const auto& entry : view->range("stats/", "", 2 * max_counted).value()) {
      pulls += catalog::decode<catalog::StatsRecord>(entry.value).value().pulls;
    }
    return pulls;
  }
  // Only an image that exists keeps its last pull.
  void add_image(const std::string& repository, const std::string& manifest = "m") {
    catalog::TagRecord tagged;
    tagged.digest = digest(manifest);
    const meta::Commit push{
        repository + manifest,
        {},
        {{catalog::keys::manifest(name(repository), tagged.digest), encode(catalog::ManifestRecord())},
         {catalog::keys::tag(name(repository), tag("v1")), encode(tagged)}},
        {}};
    sim::SimExecutor client(world, "client");
    EXPECT_TRUE(sim::run(world, client, shared.commit(push)));
  }
  std::size_t waiting() { return shared.snapshot().value()->range("pulls/", "", 10'000).value().size(); }
  NodeProcess& start(const std::string& node, std::size_t early_reports = 0, io::Disk* lasting_disk = nullptr) {
    processes[node].reset();
    processes[node] = std::make_unique<NodeProcess>(world, shared, node, ++started, early_reports, lasting_disk);
    return *processes[node];
  }

  sim::World world;
  sim::SimMetaStore shared{world, "etcd"};
  sim::SimDisk disk{world, "lasting"};
  std::unique_ptr<meta::Subscription> audit;
  std::set<std::string> batches;
  std::uint64_t put = 0;  // The pulls in all batches that were ever committed.
  std::map<std::string, std::unique_ptr<NodeProcess>> processes;
  int started = 0;
};

TEST(Counters, PullsOfTwoNodesAddUp) {
  CountersFixture fixture(1);
  fixture.start("n1");
  fixture.start("n2");
  for (int i = 0; i < 5; ++i) fixture.processes["n1"]->pull("app", "m");
  fixture.processes["n2"]->pull("app", "m");
  fixture.processes["n2"]->pull("other", "m");
  fixture.world.run_for(std::chrono::minutes(5));
  EXPECT_EQ(fixture.folded(), 7U);
  EXPECT_EQ(fixture.waiting(), 0U);
  auto view = fixture.processes["n1"]->catalog->snapshot().value();
  EXPECT_EQ(view.stats(name("app")).value()->record.pulls, 6U);
  EXPECT_GT(view.stats(name("app")).value()->record.last_ms, 0);
}

TEST(Counters, NothingIsCommittedWithoutPulls) {
  CountersFixture fixture(2);
  fixture.start("n1");
  fixture.world.run_for(std::chrono::minutes(2));
  EXPECT_EQ(fixture.shared.revision(), 0U);
  fixture.processes["n1"]->pull("app", "m");
  fixture.world.run_for(std::chrono::minutes(5));
  const auto revision = fixture.shared.revision();
  EXPECT_GT(revision, 0U);
  fixture.world.run_for(std::chrono::minutes(5));
  EXPECT_EQ(fixture.shared.revision(), revision);
}

TEST(Counters, PullsDuringOutageAreCommittedAfterwards) {
  CountersFixture fixture(3);
  fixture.start("n1");
  fixture.shared.set_available(false);
  for (int i = 0; i < 10; ++i) {
    fixture.processes["n1"]->pull("app", "m" + std::to_string(i));
    fixture.world.run_for(std::chrono::seconds(7));
  }
  EXPECT_EQ(fixture.put, 0U);
  const NodeProcess& process = *fixture.processes["n1"];
  const io::MonotonicTime pulled = process.clock.monotonic();
  fixture.world.run_for(4 * flush_interval);
  EXPECT_FALSE(process.counters->has_committed(pulled));
  fixture.shared.set_available(true);
  fixture.world.run_for(std::chrono::minutes(5));
  EXPECT_TRUE(process.counters->has_committed(pulled));
  EXPECT_EQ(fixture.folded(), 10U);
}

TEST(Counters, ConstantlyPulledReferenceIsCommittedHourly) {
  CountersFixture fixture(7);
  const NodeProcess& process = fixture.start("n1");
  process.pull("app", "m");
  fixture.world.run_for(2 * flush_interval);
  EXPECT_EQ(fixture.put, 1U) << "a first pull is committed at once";
  for (int i = 0; i < 360; ++i) {
    process.pull("app", "m");
    process.pull("app", "other");
    fixture.world.run_for(std::chrono::seconds(30));
  }
  EXPECT_GE(fixture.batches.size(), 4U);
  EXPECT_LE(fixture.batches.size(), 6U);
  fixture.world.run_for(max_report_delay);
  EXPECT_EQ(fixture.folded(), 721U);
}

TEST(Counters, EarlyReportsAreLimitedPerHour) {
  CountersFixture fixture(7);
  const NodeProcess& process = fixture.start("n1", 2);
  const io::Duration into_hour = process.clock.wall().time_since_epoch() % report_interval;
  fixture.world.run_for(report_interval - into_hour + std::chrono::minutes(1));
  for (const std::uint64_t committed : {1U, 2U, 3U, 3U}) {
    process.pull("app", "m");
    fixture.world.run_for(3 * flush_interval);
    EXPECT_EQ(fixture.put, committed);
  }
  fixture.world.run_for(report_interval);
  process.pull("app", "m");
  fixture.world.run_for(3 * flush_interval);
  EXPECT_EQ(fixture.put, 5U);
}

TEST(Counters, CleanShutdownCommitsCountsThatAreNotDue) {
  CountersFixture fixture(8);
  NodeProcess& process = fixture.start("n1");
  process.pull("app", "m");
  fixture.world.run_for(2 * flush_interval);
  process.pull("app", "m");
  process.pull("app", "m");
  fixture.world.run_for(flush_interval / 2);
  EXPECT_TRUE(sim::run(fixture.world, process.executor, process.counters->last_flush()));
  EXPECT_EQ(fixture.put, 3U);
}

TEST(Counters, CommitWithUnknownOutcomeCountsOnce) {
  for (const auto fate : {sim::Fate::unknown_lost, sim::Fate::unknown_applied, sim::Fate::unknown_late}) {
    CountersFixture fixture(4);
    fixture.start("n1");
    fixture.processes["n1"]->pull("app", "m");
    for (int i = 0; i < 12; ++i) fixture.shared.next_commit(fate);
    fixture.world.run_for(std::chrono::minutes(10));
    EXPECT_EQ(fixture.put, 1U);
    EXPECT_EQ(fixture.folded(), 1U);
  }
}

// Runs random pulls against rejected, unknown and late commits. A crash may lose only uncommitted counts.
void run_random_workload(std::uint64_t seed, bool crashes) {
  CountersFixture fixture(seed);
  sim::SimRandom random(seed, "test");
  fixture.shared.set_faults({.unavailable = 60, .unknown_lost = 60, .unknown_applied = 60, .unknown_late = 60});
  const std::array<std::string, 2> nodes = {"n1", "n2"};
  for (const auto& node : nodes) fixture.start(node);
  std::uint64_t counted = 0;
  for (int step = 0; step < 60; ++step) {
    const std::string& node = nodes[random.below(2)];
    for (std::uint64_t i = random.below(20); i > 0; --i) {
      fixture.processes[node]->pull("r" + std::to_string(random.below(4)), "m" + std::to_string(random.below(1000)));
      ++counted;
    }
    fixture.world.run_for(std::chrono::milliseconds(random.between(0, 30'000)));
    if (crashes && random.one_in(8)) fixture.start(nodes[random.below(2)]);
  }
  fixture.shared.set_faults({});
  fixture.world.run_for(max_report_delay);
  EXPECT_EQ(fixture.waiting(), 0U) << seed;
  EXPECT_EQ(fixture.folded(), fixture.put) << seed;
  if (crashes) {
    EXPECT_LE(fixture.put, counted) << seed;
    EXPECT_GT(fixture.put, counted / 2) << seed;
  } else {
    EXPECT_EQ(fixture.put, counted) << seed;
  }
}

TEST(Counters, UnderFaultsEveryPullCountsOnce) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) run_random_workload(seed, false);
}

TEST(Counters, UnderFaultsAndCrashesEveryBatchCountsOnce) {
  for (std::uint64_t seed = 101; seed <= 112; ++seed) run_random_workload(seed, true);
}

TEST(Counters, PullsBeyondMemoryLimitMarkTheirRepository) {
  CountersFixture fixture(5);
  fixture.add_image("r" + std::to_string(max_counted));
  const NodeProcess& process = fixture.start("n1");
  for (std::size_t i = 0; i < max_counted + 10; ++i) process.pull("r" + std::to_string(i), "m");
  EXPECT_EQ(process.counters->not_counted(), 10U);
  fixture.world.run_for(std::chrono::minutes(10));
  EXPECT_EQ(fixture.folded(), max_counted);
  auto view = process.catalog->snapshot().value();
  const auto marked = catalog::folded_pulls(view, name("r" + std::to_string(max_counted))).value();
  EXPECT_TRUE(marked.contains(std::string(catalog::any_reference)));
  process.pull("another", "m");
  EXPECT_EQ(process.counters->not_counted(), 10U) << "references that are no longer pulled are evicted";
}

TEST(Counters, PullsOfAnOutageSurviveACrashAFullDiskAndDamage) {
  CountersFixture fixture(7);
  for (const char* repository : {"before", "early", "late"}) fixture.add_image(repository);
  ASSERT_TRUE(fixture.disk.make_directories("/data"));
  const NodeProcess& first = fixture.start("n1", 0, &fixture.disk);
  first.pull("before", "m");
  fixture.world.run_for(std::chrono::minutes(5));
  EXPECT_FALSE(fixture.disk.info("/data/_pulled"));

  const std::string damage = "No Name\nNO END";
  ASSERT_TRUE(
      fixture.disk.open("/data/_pulled", io::OpenMode::create).value()->write(0, std::as_bytes(std::span(damage))));
  fixture.shared.set_faults({.unavailable = 1000});
  fixture.disk.set_capacity(damage.size());
  first.pull("early", "m");
  fixture.world.run_for(std::chrono::minutes(2));
  fixture.disk.set_capacity(std::nullopt);
  first.pull("late", "m");
  fixture.world.run_for(std::chrono::minutes(2));
  fixture.processes.clear();
  fixture.disk.crash();

  fixture.shared.set_faults({});
  const NodeProcess& second = fixture.start("n1", 0, &fixture.disk);
  fixture.world.run_for(std::chrono::minutes(5));
  auto view = second.catalog->snapshot().value();
  for (const std::string repository : {"before", "early", "late"}) {
    const auto pulls = catalog::committed_pulls(view, name(repository)).value();
    EXPECT_EQ(pulls.contains(std::string(catalog::any_reference)), repository != "before") << repository;
  }
  EXPECT_FALSE(fixture.disk.info("/data/_pulled"));
}

TEST(Counters, FirstPullSurvivesAKillAndDisplacesNothingAfterALongStop) {
  for (const int stopped_minutes : {1, 90}) {
    CountersFixture fixture(8);
    fixture.add_image("app");
    ASSERT_TRUE(fixture.disk.make_directories("/data"));
    const NodeProcess& first = fixture.start("n1", 0, &fixture.disk);
    fixture.world.run_for(std::chrono::seconds(1));  // A start commits whatever is in the journal, so let it finish.
    first.pull("app", "m");
    fixture.world.run_for(std::chrono::seconds(1));
    fixture.processes.clear();
    ASSERT_EQ(fixture.waiting(), 0U);
    fixture.world.run_for(std::chrono::minutes(stopped_minutes));
    const NodeProcess& second = fixture.start("n1", 0, &fixture.disk);
    fixture.world.run_for(std::chrono::minutes(1));
    auto view = second.catalog->snapshot().value();
    const auto pulls = catalog::committed_pulls(view, name("app")).value();
    EXPECT_EQ(pulls.contains(":v1"), stopped_minutes == 1);
    EXPECT_EQ(pulls.contains(std::string(catalog::any_reference)), stopped_minutes != 1);
    EXPECT_EQ(fixture.disk.info("/data/_pulled.0").value().size, 0U);
  }
}

TEST(Counters, FirstPullsSurviveAPowerFailureAndShareSyncs) {
  for (const int count : {1, 50, 200}) {
    CountersFixture fixture(10);
    for (int i = 0; i < count; ++i) fixture.add_image("app", std::to_string(i));
    ASSERT_TRUE(fixture.disk.make_directories("/data"));
    const NodeProcess& first = fixture.start("n1", 0, &fixture.disk);
    fixture.world.run_for(std::chrono::seconds(1));
    for (int i = 0; i < count; ++i) {
      first.pull("app", std::to_string(i));
      fixture.world.run_for(5 * pull_sync_pause / count);
    }
    fixture.world.run_for(std::chrono::seconds(1));
    EXPECT_LE(fixture.disk.calls(sim::Call::sync), 10U);
    fixture.processes.clear();
    fixture.disk.crash();
    ASSERT_EQ(fixture.waiting(), 0U);
    const NodeProcess& second = fixture.start("n1", 0, &fixture.disk);
    fixture.world.run_for(std::chrono::minutes(1));
    auto view = second.catalog->snapshot().value();
    const auto pulls = catalog::committed_pulls(view, name("app")).value();
    for (int i = 0; i < count; ++i)
      EXPECT_TRUE(pulls.contains(catalog::pull_id(digest(std::to_string(i)).text()))) << i;
  }
}

TEST(Counters, JournalStaysSmallWhileFirstPullsKeepArriving) {
  CountersFixture fixture(9);
  ASSERT_TRUE(fixture.disk.make_directories("/data"));
  const NodeProcess& process = fixture.start("n1", 0, &fixture.disk);
  for (int i = 0; i < 200; ++i) {
    process.pull("app", std::to_string(i));
    fixture.world.run_for(std::chrono::seconds(1));
  }
  for (const char* path : {"/data/_pulled.0", "/data/_pulled.1"}) {
    EXPECT_LT(fixture.disk.info(path).value_or(io::FileInfo{}).size, 2 * KiB);
  }
}

TEST(Counters, ConcurrentPullsAreAllCounted) {
  CountersFixture fixture(6);
  const NodeProcess& process = fixture.start("n1");
  {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 4; ++i) {
      threads.emplace_back([&process] {
        for (int pull = 0; pull < 5000; ++pull) process.pull("app", "m" + std::to_string(pull % 50));
      });
    }
  }
  fixture.world.run_for(std::chrono::minutes(5));
  EXPECT_EQ(fixture.folded(), 20'000U);
}

}  // namespace
}  // namespace hansa::maintenance::counters_test
