// A test fixture with an etcd::Store and a simulated etcd that can inject faults.
#pragma once

#include <gtest/gtest.h>

#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/etcd_model.h"
#include "store/meta/etcd/packed_values.h"
#include "store/meta/etcd/store.h"

namespace hansa::meta::etcd::testing {

using namespace std::chrono_literals;

class EtcdStoreTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(disk_.make_directories("/data")); }
  void TearDown() override { stop(); }

  void open() {
    StoreOptions options;
    options.endpoints = endpoints_;
    options.view.path = view_;
    options.view.full_sync = false;
    options.own_thread = false;
    options.members = [this] { return members_; };
    store_ = Store::open(disk_, clock_, random_, log_, executor_, channels_, options, {}).value();
  }
  void start() {
    open();
    ASSERT_TRUE(run(store_->ready()));
  }
  void stop() {
    if (!store_) return;
    sim::run(world_, executor_, store_->close());
    store_.reset();
  }
  template <class T>
  T run(io::Task<T> task) {
    return sim::run(world_, executor_, std::move(task));
  }
  Result<CommitOutcome> put(std::string key, std::string value) {
    return run(store_->commit(
        {.operation = random_.hex(8), .compares = {}, .puts = {{std::move(key), std::move(value)}}, .deletes = {}}));
  }
  Revision committed(std::string key, std::string value) {
    const auto outcome = put(std::move(key), std::move(value));
    EXPECT_TRUE(outcome && outcome->status == CommitStatus::committed);
    return outcome ? outcome->revision : 0;
  }
  // Retries a barrier until it succeeds, because it fails while the view is being reloaded.
  void pass() {
    for (int tries = 0; tries < 40; ++tries) {
      if (run(store_->barrier())) return;
      world_.run_for(100ms);
    }
    FAIL() << "no barrier succeeded";
  }
  std::string get(std::string_view key) {
    auto record = store_->snapshot().value()->get(key).value();
    return record ? record->value : "absent";
  }
  // Expects the view to contain exactly the keys that etcd has under the prefix.
  void expect_view_matches_etcd() {
    if (!store_->health().alarm.empty()) world_.run_for(1s);  // The store is about to commit the alarm's record.
    auto all = store_->snapshot().value()->range("", "", 10'000).value();
    std::map<std::string, std::pair<std::string, Revision>> view;
    std::map<std::string, std::pair<std::string, Revision>> truth;
    for (const auto& record : all) view["hansa/" + record.key] = {record.value, record.mod};
    for (const auto& [key, record] : etcd_.state().keys) {
      if (key.starts_with("hansa/")) truth[key] = {unpack_value(key.substr(6), record.value), record.mod};
    }
    EXPECT_EQ(view, truth);
  }
  static ChannelSettings endpoint(std::string name) {
    return {.endpoint = std::move(name), .tls = {}, .user = {}, .password = {}};
  }

  sim::World world_{{.seed = 31}};
  sim::SimExecutor executor_{world_, "node"};
  sim::SimClock clock_{world_, "node"};
  sim::SimDisk disk_{world_, "node"};
  sim::SimRandom random_{31};
  NullLogger log_;
  sim::EtcdModel etcd_{world_};
  ChannelFactory channels_ = etcd_.channels();
  std::vector<ChannelSettings> endpoints_ = {endpoint("one"), endpoint("two")};
  std::size_t members_ = 1;
  std::string view_ = "/data/view.db";  // A store that opens another file acts as another member.
  std::unique_ptr<Store> store_;
};

}  // namespace hansa::meta::etcd::testing
