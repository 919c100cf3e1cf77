// Periodic sync and eviction with the real mirror and heartbeats, on each blob plane.
#include "extensions/mirror/periodic/periodic.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "extensions/mirror/periodic/sync_queue.h"
#include "extensions/mirror/testing/mirror_fixture.h"

namespace hansa::mirror::periodic::periodic_test {
namespace {

using namespace std::chrono_literals;

class PeriodicMirror : public testing::OnEachPlane {
 protected:
  void SetUp() override {
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (buckets) attach(i, (*buckets)[id_of(i)]);
      if (disks) attach(i, (*disks)[id_of(i)]);
    }
  }
  void TearDown() override {
    while (!scopes.empty()) stop_last();
  }
  template <class Member>
  void attach(std::size_t at, Member& member) {
    Mirror& mirror = *node(at).mirror;
    Ports ports{
        mirror,   [&mirror] { return mirror.upstreams(); }, mirror.via(), *member.catalog, shared().clock, member.log,
        id_of(at)};
    if (nodes.size() > 1) ports.peers = responsive_peers({*member.peer, *member.members, *member.heartbeats});
    services.push_back(make_periodic(ports, {.eviction_interval = 2s}));
    services.back()->start(*scopes.emplace_back(std::make_unique<io::TaskScope>(member.executor)));
  }
  void stop_last() {
    sim::run(world(), scopes.back()->executor(), scopes.back()->close());
    scopes.pop_back();
    services.pop_back();
  }
  answers::Upstream status() { return run(services[0]->status()).value().at(0); }
  Tally finished_round() {
    for (int i = 0; i < 60 && !status().last; ++i) world().run_for(1s);
    return status().last.value().tally;
  }

  std::vector<std::unique_ptr<Periodic>> services;
  std::vector<std::unique_ptr<io::TaskScope>> scopes;
};

TEST_P(PeriodicMirror, UnchangedTagIsNotFetchedAgainButItsNewSignatureArrives) {
  const std::string body = publish(*hub, "app", {"v1"}, {"layer"});
  configure({.poll_interval = 1h, .content = {{.prefix = "app"}}});
  EXPECT_EQ(finished_round().copied, 1U);
  EXPECT_TRUE(is_complete("app", body));

  hub->calls.clear();
  EXPECT_EQ(run(services[0]->run("", {})).value().unchanged, 1U);
  EXPECT_EQ(hub->calls["resolve"], 1);
  EXPECT_EQ(hub->calls["get_manifest"] + hub->calls["open_blob"], 0);

  const std::string tag = "sha256-" + testing::digest(body).hex() + ".sig";
  const std::string signature = publish(*hub, "app", {tag}, {"signature"});
  EXPECT_EQ(run(services[0]->run("", {})).value().copied, 1U);
  EXPECT_EQ(pull("app", tag), signature);
}

class PeriodicMirrorOnOneNode : public PeriodicMirror {};

TEST_P(PeriodicMirrorOnOneNode, MovedTagArrivesWhileMissingOnesAreStillBeingFetched) {
  publish(*hub, "app", {"latest"}, {"old"});
  configure({.poll_interval = 1min, .content = {{.prefix = "app"}}});
  ASSERT_EQ(finished_round().copied, 1U);
  const std::string moved = publish(*hub, "app", {"latest"}, {"new"});
  std::string last;
  for (int i = 0; i < 40; ++i) last = publish(*hub, "app", {"v" + std::to_string(i)}, {std::to_string(i)});
  hub->latency = 5s;
  world().run_for(max_check_delay);
  EXPECT_FALSE(is_complete("app", moved));
  world().run_for(2min);
  EXPECT_TRUE(is_complete("app", moved));
  EXPECT_FALSE(is_complete("app", last));
}

TEST_P(PeriodicMirror, TagWithAnUnsupportedManifestIsSkipped) {
  publish(*hub, "app", {"v1"}, {"layer"});
  const oci::Digest old = hub->add_manifest("app", R"({"schemaVersion":1})", {"old"});
  hub->repositories["app"].manifests[old].media_type = "application/vnd.docker.distribution.manifest.v1+prettyjws";
  configure({.poll_interval = 1h, .content = {{.prefix = "app"}}});
  EXPECT_EQ(finished_round(),
            (Tally{.repositories = 1, .copied = 1, .skipped = 1, .fetched_bytes = 7, .errors = {}, .skips = {}}));
}

TEST_P(PeriodicMirror, RoundEndsAlthoughANodeIsLost) {
  std::vector<std::string> bodies;
  for (int i = 0; i < 12; ++i) bodies.push_back(publish(*hub, "app" + std::to_string(i), {"v1"}, {std::to_string(i)}));
  hub->latency = 300ms;
  configure({.poll_interval = 1h, .content = {{.prefix = "**"}}});
  ASSERT_TRUE(eventually([&] { return hub->calls["get_manifest"] > 0; }));
  if (nodes.size() > 1) {
    stop_last();
    nodes.back()->stop();
  }
  const Tally tally = finished_round();
  EXPECT_EQ(tally.errors, std::vector<std::string>());
  for (std::size_t i = 0; i < bodies.size(); ++i) EXPECT_TRUE(is_complete("app" + std::to_string(i), bodies[i])) << i;
  if (nodes.size() > 1) nodes.back()->start();
}

TEST_P(PeriodicMirror, EvictedImageComesBackOnDemand) {
  configure({.on_demand = true, .max_bytes = 15'000});
  std::vector<std::string> bodies;
  for (const std::string tag : {"a", "b"}) {
    bodies.push_back(publish(*hub, "app", {tag}, {testing::layer_of(10'000, tag[0])}));
    ASSERT_EQ(run(services[0]->run("app:" + tag, {})).value().copied, 1U);
    world().run_for(5s);
  }
  EXPECT_FALSE(is_complete("app", bodies[0]));
  EXPECT_TRUE(is_complete("app", bodies[1]));
  EXPECT_LE(status().usage.bytes, 15'000U);
  EXPECT_EQ(pull("app", "a"), bodies[0]);
}

INSTANTIATE_TEST_SUITE_P(, PeriodicMirror, PeriodicMirror::planes(), PeriodicMirror::name_of);
INSTANTIATE_TEST_SUITE_P(, PeriodicMirrorOnOneNode, ::testing::Values(testing::Plane::local_disk),
                         PeriodicMirror::name_of);

}  // namespace
}  // namespace hansa::mirror::periodic::periodic_test
