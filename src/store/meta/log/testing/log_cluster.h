// Several stores on one MemoryStore in a simulated world.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/network.h"
#include "sim/ports/world.h"
#include "store/meta/log/bucket_log.h"
#include "store/meta/log/restore.h"
#include "store/meta/log/store.h"
#include "store/object_store/testing/memory_store.h"

namespace hansa::meta::log::testing {

using namespace std::chrono_literals;

inline const std::string test_prefix = "_hansa/c1/";

inline std::string key_of(Series series, std::uint64_t number) {
  return test_prefix + "log/" + to_string({series, number});
}

// One node's connection to the log, on which a test can inject faults.
class FaultyLog final : public CommitLog {
 public:
  explicit FaultyLog(object_store::ObjectStore& bucket) : real(bucket, test_prefix) {}

  BucketLog real;
  io::Duration latency = 2ms;
  std::optional<ErrorCode> outage;  // ErrorCode::timeout means that requests get no answer.
  // Each replaces the next request for an entry.
  std::function<io::Task<Result<void>>(ItemName, io::SharedBytes)> next_create;
  std::function<io::Task<Result<void>>()> before_next_get;
  bool overwrites = false;
  bool can_list = true;             // A DynamoDB table cannot.
  io::Duration credential_fetch{};  // Requests wait this long, until one of them is not cancelled meanwhile.
  int entry_reads_per_failure = 0;  // 0 means that none fails.

  std::vector<std::pair<std::uint64_t, std::uint64_t>> listed_ranges;  // The first and last slot of each list.

  std::string location() const override { return real.location(); }
  io::Task<Result<std::optional<std::string>>> get(ItemName name) override {
    HANSA_CO_TRY(VersionedItem item, co_await get_versioned(name));
    co_return std::move(item.value);
  }
  io::Task<Result<VersionedItem>> get_versioned(ItemName name) override {
    HANSA_CO_RETURN_IF_ERROR(co_await travel());
    if (name.series == Series::entry && before_next_get) {
      const auto hook = std::exchange(before_next_get, nullptr);
      HANSA_CO_RETURN_IF_ERROR(co_await hook());
    }
    if (name.series == Series::entry && entry_reads_per_failure > 0 && ++entry_reads_ % entry_reads_per_failure == 0) {
      co_return make_error(ErrorCode::too_many, "slow down");
    }
    co_return co_await real.get_versioned(name);
  }
  io::Task<Result<void>> create(ItemName name, io::SharedBytes value) override {
    HANSA_CO_RETURN_IF_ERROR(co_await create_versioned(name, std::move(value)));
    co_return {};
  }
  io::Task<Result<bool>> create_versioned(ItemName name, io::SharedBytes value) override {
    HANSA_CO_RETURN_IF_ERROR(co_await travel());
    if (overwrites) HANSA_CO_RETURN_IF_ERROR(co_await real.remove(name));
    if (name.series != Series::entry || !next_create) co_return co_await real.create_versioned(name, value);
    const auto hook = std::exchange(next_create, nullptr);
    HANSA_CO_RETURN_IF_ERROR(co_await hook(name, value));
    co_return false;
  }
  io::Task<Result<std::optional<std::string>>> recover(ItemName name, std::string current) override {
    HANSA_CO_RETURN_IF_ERROR(co_await travel());
    co_return co_await real.recover(name, std::move(current));
  }
  io::Task<Result<void>> remove(ItemName name) override {
    HANSA_CO_RETURN_IF_ERROR(co_await travel());
    co_return co_await real.remove(name);
  }
  io::Task<Result<std::vector<std::uint64_t>>> list_entries(std::uint64_t first, std::uint64_t last) override {
    if (!can_list) co_return co_await CommitLog::list_entries(first, last);
    HANSA_CO_RETURN_IF_ERROR(co_await travel());
    listed_ranges.emplace_back(first, last);
    co_return co_await real.list_entries(first, last);
  }
  io::Task<Result<bool>> is_public(ItemName name) override { return real.is_public(name); }

 private:
  io::Task<Result<void>> travel() {
    if (credential_fetch > 0s) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(credential_fetch));
    credential_fetch = 0s;
    const io::Duration delay = outage == ErrorCode::timeout ? 1h : latency;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(delay));
    if (outage) co_return make_error(*outage, "the provider is away");
    co_return {};
  }

  int entry_reads_ = 0;
};

inline Commit put_commit(std::string key, std::string value, std::vector<Compare> compares = {}, LeaseId lease = 0) {
  return {.operation = "op", .compares = std::move(compares), .puts = {{key, std::move(value), lease}}, .deletes = {}};
}

struct TestNode {
  TestNode(sim::World& its_world, object_store::ObjectStore& its_bucket, const std::string& name)
      : world(its_world),
        bucket(its_bucket),
        id(name),
        executor(world, name),
        clock(world, name),
        disk(world, name),
        random(world.random(name)),
        items(bucket) {
    HANSA_ASSERT(disk.make_directories("/data"), "the simulated disk starts empty");
    options.cluster_id = "c1";
    options.prefix = test_prefix;
    options.view.path = "/data/view.db";
    options.own_thread = false;
    options.checkpoint_part_bytes = 200;
    options.on_stop = [this](const Error& reason) { stopped = reason; };
  }
  ~TestNode() { stop(); }

  StorePorts ports() { return {items, bucket, disk, clock, random, logger, executor}; }
  template <class T>
  T run(io::Task<T> task) {
    return sim::run(world, executor, std::move(task));
  }
  Result<void> start() {
    stop();
    store = Store::open(ports(), options, {}).value();
    return run(store->ready());
  }
  void stop() {
    if (store) sim::run(world, executor, store->close());
    if (peer) sim::run(world, executor, peer->close());
    store.reset();
    peer.reset();
  }

  CommitStatus commit(Commit commit) { return run(store->commit(std::move(commit))).value().status; }
  void put(const std::string& key, const std::string& value, LeaseId lease = 0) {
    ASSERT_EQ(commit(put_commit(key, value, {}, lease)), CommitStatus::committed);
  }
  // Returns the record in the view, or one with version 0.
  KeyValue peek(const std::string& key) {
    const auto record = store->snapshot().value()->get(key).value();
    return record ? *record : KeyValue{};
  }
  KeyValue get(const std::string& key) {
    EXPECT_TRUE(run(store->barrier()));
    return peek(key);
  }
  std::unique_ptr<Lease> lease() { return run(store->lease(10s)).value(); }
  std::string checkpoint() { return run(store->checkpoint()).value(); }

  sim::World& world;
  object_store::ObjectStore& bucket;
  io::NodeId id;
  sim::SimExecutor executor;
  sim::SimClock clock;
  sim::SimDisk disk;
  sim::SimRandom random;
  NullLogger logger;
  FaultyLog items;
  StoreOptions options;
  io::PeerRecords records;
  std::unique_ptr<sim::SimPeer> peer;
  std::unique_ptr<Store> store;
  std::optional<Error> stopped;
};

// A commit that runs while the test continues.
class BackgroundCommit {
 public:
  BackgroundCommit(TestNode& node, Commit commit) : world_(node.world), scope_(node.executor) {
    scope_.spawn("commit", sim::detail::keep_result(node.store->commit(std::move(commit)), &outcome_));
  }
  ~BackgroundCommit() { static_cast<void>(wait().has_value()); }
  Result<CommitOutcome> wait() {
    world_.run_until([this] { return scope_.running() == 0; });
    return *outcome_;
  }

 private:
  sim::World& world_;
  io::TaskScope scope_;
  std::optional<Result<CommitOutcome>> outcome_;
};

class LogCluster : public ::testing::Test {
 protected:
  // Connects the running nodes. `a` is the preferred writer.
  void connect() {
    for (TestNode* node : {&a, &b, &c}) {
      if (!node->store) continue;
      node->peer = std::make_unique<sim::SimPeer>(network, node->id, node->executor);
      node->peer->serve([node](io::NodeId, io::PeerRequest request) { return node->store->handle_peer(request); });
      const auto ranked = [this] { return std::vector{a.id, b.id, c.id}; };
      node->store->set_peers(
          {.network = node->peer.get(), .self = node->id, .ranked = ranked, .records = &node->records});
    }
  }
  std::size_t count(const std::string& directory) const {
    std::size_t found = 0;
    for (const auto& [key, value] : bucket.objects) found += key.starts_with(test_prefix + directory) ? 1U : 0U;
    return found;
  }
  void erase(const std::string& directory) {
    std::erase_if(bucket.objects,
                  [&](const auto& object) { return object.first.starts_with(test_prefix + directory); });
  }
  void flip_a_byte(const std::string& key) {
    std::string bytes = *bucket.objects.at(key);
    bytes[bytes.size() / 2] ^= 1;
    bucket.objects[key] = io::share_bytes(std::move(bytes));
  }
  // Publishes a trim point that covers all current entries.
  void trim(TestNode& node) {
    for (int i = 0; i < 2; ++i) {
      node.put("filler", "x");
      node.checkpoint();
    }
  }

  sim::World world{{.seed = 40, .order = sim::Order::between_executors}};
  object_store::MemoryStore bucket;
  sim::SimNetwork network{world};
  TestNode a{world, bucket, "a"};
  TestNode b{world, bucket, "b"};
  TestNode c{world, bucket, "c"};
};

}  // namespace hansa::meta::log::testing
