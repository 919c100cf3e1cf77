// Runs the MetadataStore contract suite on etcd::Store, against real servers and against the simulator's model. Also
// measures the load that barriers put on etcd.
#include "store/meta/testing/store_contract.h"

#include <atomic>
#include <fstream>
#include <thread>

#include "base/io/scope.h"
#include "sim/ports/etcd_model.h"
#include "store/meta/etcd/grpc_channel.h"
#include "store/meta/etcd/store.h"
#include "store/meta/etcd/testing/etcd_server.h"

namespace hansa::meta::etcd::testing {
namespace {

using namespace std::chrono_literals;

class EtcdFixture final : public sqlite::testing::Fixture {
 public:
  explicit EtcdFixture(std::string binary) : server_({.binary = std::move(binary), .arguments = {}}) {
    const auto answers = [this] {
      const auto channel = runtime_.channels()(settings()).value();
      const auto status = run(channel->status(1s));
      if (!status || status->leader == 0) (void)run(io::sleep_for(50ms));
      return status && status->leader != 0;
    };
    server_.start_until(answers);
    StoreOptions options;
    options.writer_records = false;
    options.endpoints = {settings()};
    options.view.path = harness_.directory() + "/view.db";
    options.view.full_sync = false;
    store_ = Store::open(harness_.disk(), harness_.clock(), harness_.random(), log_, harness_.executor(),
                         runtime_.channels(), options, {})
                 .value();
    HANSA_ASSERT(run(store_->ready()), "the store gets ready");
  }
  ~EtcdFixture() override {
    harness_.run(store_->close());
    store_.reset();
  }
  Store& store() override { return *store_; }
  const EtcdServer& server() const { return server_; }
  void run_all(std::vector<io::Task<void>> tasks) override { harness_.run(together(std::move(tasks))); }
  // Commits until the view is up to date and etcd has deleted the keys of the lease that the suite released.
  void settle() override {
    constexpr int tries = 500;
    for (int i = 0; i < tries; ++i) {
      put("settle", "x");
      if (store_->snapshot().value()->range("mine/", "", 1).value().empty()) return;
      (void)run(io::sleep_for(10ms));
    }
  }

 private:
  ChannelSettings settings() const { return {.endpoint = server_.endpoint(), .tls = {}, .user = {}, .password = {}}; }
  static io::Task<void> together(std::vector<io::Task<void>> tasks) {
    io::TaskContext& context = co_await io::current_context();
    io::TaskScope scope(context.executor());
    for (auto& task : tasks) scope.spawn("test", std::move(task));
    co_await scope.join();
  }

  EtcdServer server_;
  sim::RealHarness harness_;
  GrpcRuntime runtime_;
  NullLogger log_;
  std::unique_ptr<Store> store_;
};

// Runs the suite on the simulator's model of etcd, to check that the model behaves like the real server.
class ModelFixture final : public sqlite::testing::WorldFixture {
 public:
  explicit ModelFixture(std::string version) : WorldFixture(23) {
    etcd_.version = std::move(version);
    HANSA_ASSERT(disk_.make_directories("/data"), "the simulated disk starts empty");
    StoreOptions options;
    options.writer_records = false;
    options.endpoints = {{.endpoint = "model", .tls = {}, .user = {}, .password = {}}};
    options.view.path = "/data/view.db";
    options.view.full_sync = false;
    options.own_thread = false;
    store_ = Store::open(disk_, clock_, random_, log_, first_, etcd_.channels(), options, {}).value();
    HANSA_ASSERT(run(store_->ready()), "the store gets ready");
  }
  ~ModelFixture() override {
    sim::run(world_, first_, store_->close());
    store_.reset();
  }
  Store& store() override { return *store_; }

 private:
  sim::EtcdModel etcd_{world_};
  sim::SimClock clock_{world_, "node"};
  sim::SimDisk disk_{world_, "node"};
  sim::SimRandom random_{23};
  NullLogger log_;
  std::unique_ptr<Store> store_;
};

io::Task<void> pass(MetadataStore* store, int* passed) {
  auto barrier = co_await store->barrier();
  if (barrier) ++*passed;
}

// Returns the number of successful calls of `method`, according to etcd's metrics.
std::uint64_t handled(const EtcdServer& server, const std::string& method) {
  const std::string file = server.directory() + "/metrics";
  run({"curl", "-s", "-o", file, server.endpoint() + "/metrics"});
  std::ifstream stream(file);
  std::string line;
  while (std::getline(stream, line)) {
    if (!line.starts_with("grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"" + method + "\"")) continue;
    return static_cast<std::uint64_t>(std::stod(line.substr(line.rfind(' '))));
  }
  return 0;
}

TEST(EtcdBarrier, ThousandConcurrentBarriersShareAFewReads) {
  if (current_etcd().empty()) GTEST_SKIP() << "no current etcd here; see ./dev clients";
  EtcdFixture fixture(current_etcd());
  ASSERT_FALSE(fixture.store().health().barrier_by_log);
  const std::uint64_t before = handled(fixture.server(), "Range");
  int passed = 0;
  std::vector<io::Task<void>> tasks;
  for (int i = 0; i < 1000; ++i) tasks.push_back(pass(&fixture.store(), &passed));
  fixture.run_all(std::move(tasks));
  EXPECT_EQ(passed, 1000);
  const std::uint64_t reads = handled(fixture.server(), "Range") - before;
  EXPECT_GE(reads, 1U);
  EXPECT_LE(reads, 4U)
      << "expected one read in progress, one for the barriers that arrived meanwhile, and perhaps a probe";
}

io::Task<void> put_many(MetadataStore* store, std::atomic<bool>* done) {
  constexpr int commits = 400;
  for (int i = 0; i < commits; ++i) {
    const std::string text = std::to_string(i);
    Commit commit{.operation = "many-" + text, .compares = {}, .puts = {{"many", text}}, .deletes = {}};
    auto put = co_await store->commit(std::move(commit));
    EXPECT_TRUE(put);
  }
  *done = true;
}

// When a node starts while others write, its view is briefly ahead of the feed.
TEST(EtcdFollow, MayBeginAtTheRevisionOfAnySnapshotWhileOthersWrite) {
  EtcdFixture fixture(debian_etcd());
  std::atomic<bool> done = false;
  std::size_t refused = 0;
  std::thread starter([&fixture, &done, &refused] {
    while (!done) {
      const Revision from = fixture.store().snapshot().value()->revision();
      if (!fixture.store().follow(from, [](const ChangeSet&) {})) ++refused;
    }
  });
  std::vector<io::Task<void>> tasks;
  tasks.push_back(put_many(&fixture.store(), &done));
  fixture.run_all(std::move(tasks));
  starter.join();
  EXPECT_EQ(refused, 0U);
}

}  // namespace
}  // namespace hansa::meta::etcd::testing

namespace hansa::meta::sqlite::testing {
namespace {

std::unique_ptr<Fixture> debian() {
  return std::make_unique<etcd::testing::EtcdFixture>(etcd::testing::debian_etcd());
}
std::unique_ptr<Fixture> current() {
  return std::make_unique<etcd::testing::EtcdFixture>(etcd::testing::current_etcd());
}
std::unique_ptr<Fixture> model() {
  return std::make_unique<etcd::testing::ModelFixture>("3.6.9");
}
std::unique_ptr<Fixture> old_model() {
  return std::make_unique<etcd::testing::ModelFixture>("3.4.23");
}
// A fixture is created only when its test starts, so servers that are not installed are skipped here.
std::vector<Kind> kinds() {
  std::vector<Kind> out = {{"ModelOfEtcd", model}, {"ModelOfAnOldEtcd", old_model}};
  if (!etcd::testing::debian_etcd().empty()) out.push_back({"EtcdOfDebian", debian});
  if (!etcd::testing::current_etcd().empty()) out.push_back({"CurrentEtcd", current});
  return out;
}
INSTANTIATE_TEST_SUITE_P(Stores, MetaContract, ::testing::ValuesIn(kinds()),
                         [](const auto& kind) { return std::string(kind.param.name); });

}  // namespace
}  // namespace hansa::meta::sqlite::testing
