// What the status of the registry says about cache nodes that cannot reach each other or the store node.
#include <gmock/gmock.h>

#include "extensions/cache/gateway/site_monitor.h"
#include "tests/simulated/cache_nodes/fleet.h"

namespace hansa::cache_nodes::health_test {
namespace {

using namespace std::chrono_literals;
using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

class CacheHealth : public testing::Test {
 protected:
  std::vector<std::string> problems_after(io::Duration time) {
    fleet.world.run_for(time);
    const Json status = fleet.status();
    const std::vector<std::string> sentences = json_strings(status, "degraded");
    EXPECT_EQ(json_string(status, "health"), sentences.empty() ? "healthy" : "degraded");
    return sentences;
  }

  // Starts the nodes SITE0, SITE1 and so on.
  void add_site(const std::string& site, int count) {
    for (int number = 0; number < count; ++number) fleet.add(site + std::to_string(number), {.site = site});
  }

  void cut_from_store(const std::string& node) { fleet.network.cut(fleet[node].host, fleet.store_host); }

  auto cannot_reach(const std::string& node, const std::string& site, const std::string& url, const std::string& why) {
    return ContainsRegex(fleet[node].url() + " of the site " + site + " cannot reach the cache node " + url + " .*" +
                         why);
  }

  // Returns one field of each entry in a list of the status.
  std::vector<std::string> listed(const char* list, const char* field) {
    std::vector<std::string> values;
    const Json status = fleet.status();
    for (const Json& entry : json_member(status, list)) values.push_back(json_string(entry, field));
    return values;
  }

  static auto has_lost(const std::string& sites) {
    return ContainsRegex("lost contact with all cache nodes of a site.*hansa cache revoke.*affected: " + sites + "$");
  }

  Fleet fleet;
};

TEST_F(CacheHealth, NodesThatCannotShareBlobsAreReportedWithoutAnyPull) {
  const std::string closed = "http://10.0.9.9:9";
  const std::string store = "http://" + fleet.store_host.address;
  add_site("crashed", 2);
  for (const char* site : {"closed", "elsewhere", "foreign", "same"}) add_site(site, 1);
  fleet.add("closed1", {.site = "closed", .url = closed});
  fleet.add("elsewhere1", {.site = "elsewhere", .url = store});
  fleet.add("foreign1", {.site = "foreign", .url = fleet["crashed0"].url()});
  fleet.add("same1", {.site = "same", .url = fleet["same0"].url()});
  fleet.await_sites();
  fleet["crashed1"].kill();

  EXPECT_THAT(problems_after(10s), IsEmpty());
  EXPECT_THAT(problems_after(35s),
              UnorderedElementsAre(cannot_reach("closed0", "closed", closed, "refused"),
                                   cannot_reach("elsewhere0", "elsewhere", store, "another server has answered"),
                                   cannot_reach("foreign0", "foreign", fleet["crashed0"].url(), "another server"),
                                   HasSubstr("site same has the same URL as another cache node")));
  for (const char* node : {"closed1", "elsewhere1", "foreign1", "same1"}) fleet[node].stop();
  EXPECT_THAT(problems_after(15s), IsEmpty());
}

TEST_F(CacheHealth, AFailureBetweenTwoNodesThatAreNotNeighboursIsReportedAfterAPull) {
  add_site("here", 4);  // Each probes the next one.
  fleet.network.cut(fleet["here0"].host, fleet["here2"].host);
  EXPECT_THAT(problems_after(45s), IsEmpty());

  const Blob* blob = &fleet.push(1000);
  while (&fleet.owner_of(*blob) != &fleet["here2"]) blob = &fleet.push(1000);
  EXPECT_TRUE(fleet.pull(fleet["here0"], *blob).succeeded());
  EXPECT_THAT(problems_after(2 * cache::heartbeat_interval), IsEmpty());
  EXPECT_THAT(listed("avoidedPeers", "peer"), ElementsAre(fleet["here2"].url()));
  EXPECT_THAT(listed("avoidedPeers", "cause"), ElementsAre("failed_tracker"));
  EXPECT_THAT(problems_after(41s), ElementsAre(cannot_reach("here0", "here", fleet["here2"].url(), "timed out")));
  fleet.network.heal();
  EXPECT_THAT(problems_after(10s), IsEmpty());
}

TEST_F(CacheHealth, ANodeThatLeftWithoutAnnouncingItIsListedAndIsNotAProblem) {
  add_site("here", 4);
  fleet.await_sites();
  fleet["here1"].stop();
  fleet["here2"].kill();
  cut_from_store("here3");
  EXPECT_THAT(problems_after(2min), IsEmpty());
  EXPECT_THAT(listed("cache_nodes", "url"), ElementsAre(fleet["here0"].url()));
  EXPECT_THAT(listed("missingCacheNodes", "url"), UnorderedElementsAre(fleet["here2"].url(), fleet["here3"].url()));
  EXPECT_EQ(fleet["here3"].metric("ready"), 0U);

  fleet.network.heal();
  EXPECT_THAT(problems_after(20s), IsEmpty());
  EXPECT_THAT(listed("missingCacheNodes", "url"), ElementsAre(fleet["here2"].url()));
}

TEST_F(CacheHealth, SitesThatLoseTheRegistryAreReportedAndStoppedOnesAreNot) {
  for (const char* site : {"stopped", "cut", "lost"}) add_site(site, 1);
  add_site("removal", 3);
  fleet.await_sites();
  for (const char* node : {"stopped0", "removal0"}) fleet[node].stop();
  for (const char* node : {"lost0", "removal1"}) fleet[node].kill();
  EXPECT_THAT(problems_after(12s), IsEmpty());

  cut_from_store("cut0");
  fleet.kill_store();  // It forgets its list of cache nodes.
  fleet.start_store();
  EXPECT_THAT(problems_after(40s), ElementsAre(has_lost("cut, lost")));
  EXPECT_EQ(std::ranges::count(fleet.store_warnings(), "lost contact with all cache nodes of a site"), 2);

  fleet.network.heal();
  EXPECT_THAT(problems_after(12s), ElementsAre(has_lost("lost")));
  fleet.revoke("lost");
  EXPECT_THAT(problems_after(4s), IsEmpty());
}

TEST_F(CacheHealth, ANodeRefusesEvenACachedBlobWhileTheStoreIsFrozen) {
  const Blob& blob = fleet.push(100'000);
  Machine& node = fleet.add("a");
  EXPECT_TRUE(fleet.pull(node, blob).succeeded());
  fleet.freeze_store(20s);

  const Pull& first = fleet.pull(node, blob);
  EXPECT_EQ(first.status, 503);
  EXPECT_LE(*first.took, 2 * cache::store_silence_timeout + 100ms);
  const Pull& second = fleet.pull(node, blob);
  EXPECT_EQ(second.status, 503);
  EXPECT_LT(*second.took, 100ms);

  fleet.world.run_for(20s);
  EXPECT_TRUE(fleet.pull(node, blob).succeeded());
  EXPECT_EQ(fleet.sent_by("store"), blob.content.size());
}

}  // namespace
}  // namespace hansa::cache_nodes::health_test
