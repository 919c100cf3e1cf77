// Tests which endpoint is used when the list changes while a store is running.
#include "store/meta/etcd/endpoints.h"

#include <gtest/gtest.h>

#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/etcd_model.h"
#include "store/meta/etcd/store.h"

namespace hansa::meta::etcd::testing::endpoints_test {
namespace {

using namespace std::chrono_literals;

ChannelSettings at(std::string name) {
  return {.endpoint = std::move(name), .tls = {}, .user = {}, .password = {}};
}

class EndpointsTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(endpoints_.set({at("one"), at("two")})); }

  sim::World world_{{.seed = 3}};
  sim::EtcdModel etcd_{world_};
  Endpoints endpoints_{etcd_.channels()};
};

TEST_F(EndpointsTest, UnchangedListKeepsChannelsAndCurrentEndpoint) {
  endpoints_.fail_over(endpoints_.current());
  const auto two = endpoints_.current();
  ASSERT_TRUE(endpoints_.set({at("one"), at("two")}));
  EXPECT_EQ(endpoints_.current(), two);
}

TEST_F(EndpointsTest, CurrentEndpointStaysWhenOthersChange) {
  endpoints_.fail_over(endpoints_.current());
  const auto two = endpoints_.current();
  ASSERT_TRUE(endpoints_.set({at("three"), at("four"), at("two")}));
  EXPECT_EQ(endpoints_.current(), two);
  EXPECT_EQ(endpoints_.size(), 3u);
}

TEST_F(EndpointsTest, FallsBackToFirstEndpointWhenCurrentIsRemoved) {
  const auto one = endpoints_.current();
  ASSERT_TRUE(endpoints_.set({at("two"), at("three")}));
  EXPECT_NE(endpoints_.current(), one);
  EXPECT_EQ(endpoints_.size(), 2u);
}

TEST_F(EndpointsTest, RenewedCertificatesAreReadByANewChannel) {
  ChannelSettings settings = at("one");
  settings.tls = ClientTls{.ca = "ca", .certificate = "crt", .key = "key"};
  ASSERT_TRUE(endpoints_.set({settings}));
  const auto old = endpoints_.current();
  settings.tls->issue = 1;
  ASSERT_TRUE(endpoints_.set({settings}));
  EXPECT_NE(endpoints_.current(), old);
}

TEST_F(EndpointsTest, EmptyListIsRejectedAndOldListKept) {
  EXPECT_FALSE(endpoints_.set({}));
  EXPECT_EQ(endpoints_.size(), 2u);
}

// The node that bootstraps a cluster initially knows only its own etcd.
TEST(EtcdStoreEndpoints, StoreFailsOverToEndpointAddedAfterStart) {
  sim::World world({.seed = 4});
  sim::SimExecutor executor(world, "node");
  sim::SimClock clock(world, "node");
  sim::SimDisk disk(world, "node");
  sim::SimRandom random(4);
  NullLogger log;
  sim::EtcdModel etcd(world);
  ASSERT_TRUE(disk.make_directories("/data"));
  StoreOptions options;
  options.endpoints = {at("first")};
  options.view.path = "/data/view.db";
  options.view.full_sync = false;
  options.own_thread = false;
  auto store = Store::open(disk, clock, random, log, executor, etcd.channels(), options, {}).value();
  ASSERT_TRUE(sim::run(world, executor, store->ready()));
  store->set_endpoints({at("first"), at("second")});
  etcd.set_down_endpoints({"first"});
  world.run_for(2s);
  EXPECT_TRUE(sim::run(world, executor, store->barrier()));
  const auto put = sim::run(
      world, executor, store->commit({.operation = "put", .compares = {}, .puts = {{"key", "value"}}, .deletes = {}}));
  ASSERT_TRUE(put);
  EXPECT_EQ(put->status, CommitStatus::committed);
  sim::run(world, executor, store->close());
}

}  // namespace
}  // namespace hansa::meta::etcd::testing::endpoints_test
