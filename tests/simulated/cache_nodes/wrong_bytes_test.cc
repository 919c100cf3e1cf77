// What the nodes do about the source of wrong bytes.
#include <gmock/gmock.h>

#include "tests/simulated/cache_nodes/fleet.h"

namespace hansa::cache_nodes::wrong_bytes_test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class WrongBytes : public testing::Test {
 protected:
  void start(std::size_t nodes) {
    fleet.add_site(nodes, blob);
    fleet.limit_links(4 * MiB);
  }
  bool pull(const std::string& node) { return fleet.pull(fleet[node], blob).succeeded(); }
  void damage_unfinished_file(const std::string& node) {
    sim::SimDisk& disk = fleet[node].disk;
    disk.flip("/cache/tmp/" + disk.list("/cache/tmp").value().at(0).name, 1000);
  }
  std::vector<std::string> problems() {
    fleet.await_sites();
    return json_strings(fleet.status(), "degraded");
  }

  Fleet fleet;
  const Blob& blob = fleet.push(8 * MiB);
};

TEST_F(WrongBytes, TheOwnerRemovesItsDamagedFileWithoutAReadOfItsOwn) {
  start(2);
  ASSERT_TRUE(pull("a"));
  ASSERT_TRUE(pull("a"));  // The file is now trusted.
  fleet["a"].disk.flip(fleet["a"].files().at(0), blob.content.size() / 2);
  EXPECT_FALSE(fleet.pull(fleet["b"], blob).is_complete);
  fleet.world.run_for(1s);
  EXPECT_EQ(fleet["a"].metric("disk_errors_total"), 1U);
  EXPECT_TRUE(pull("a"));
  EXPECT_TRUE(pull("b"));
}

TEST_F(WrongBytes, ASourceThatIsNotTheTrackerIsToldToo) {
  start(3);
  fleet.begin_pull(fleet["b"], blob);
  fleet.world.run_for(500ms);
  damage_unfinished_file("b");
  const Pull& victim = fleet.begin_pull(fleet["c"], blob);
  fleet.finish_pulls();
  ASSERT_THAT(fleet.routes(), testing::Contains("b>c"));
  EXPECT_FALSE(victim.is_complete);
  fleet.world.run_for(2s);
  EXPECT_EQ(fleet["b"].metric("disk_errors_total"), 1U);
  EXPECT_TRUE(pull("b"));
  EXPECT_TRUE(pull("c"));
}

TEST_F(WrongBytes, DamageToAnUnfinishedFileReachesNoLaterClient) {
  start(1);
  fleet.begin_pull(fleet["a"], blob);
  fleet.world.run_for(500ms);
  damage_unfinished_file("a");
  fleet.finish_pulls();
  EXPECT_FALSE(fleet.pull(fleet["a"], blob).has_wrong_bytes);
  EXPECT_TRUE(pull("a"));
}

TEST_F(WrongBytes, ASoundCopyStaysAlthoughItsNodeIsNamed) {
  start(2);
  ASSERT_TRUE(pull("a"));
  fleet["a"].host.bodies_to_damage = 1;
  EXPECT_FALSE(pull("b"));
  fleet.world.run_for(5s);
  EXPECT_TRUE(fleet["a"].has(blob));
  EXPECT_EQ(fleet["a"].metric("disk_errors_total"), 0U);
}

TEST_F(WrongBytes, DamageOnTheWayFromTheStoreIsAProblemUntilADownloadSucceeds) {
  fleet.add_site(1, blob);
  fleet.store_host.bodies_to_damage = 1000;
  EXPECT_FALSE(pull("a"));
  EXPECT_THAT(problems(), ElementsAre(HasSubstr("keeps receiving wrong bytes of a blob from http://10.0.1.1:5000")));
  fleet.store_host.bodies_to_damage = 0;
  EXPECT_TRUE(pull("a"));
  EXPECT_THAT(problems(), IsEmpty());
}

TEST(StoreOrder, SuspectsComeLastForEveryKey) {
  std::vector<cache::Server> servers;
  for (const char* url : {"http://a:1", "http://b:1", "http://c:1"}) servers.push_back(*cache::parse_server(url));
  io::PeerRecords records;
  const cache::StoreList list(servers, records);
  for (int key = 0; key < 30; ++key) {
    EXPECT_TRUE(list.order(std::to_string(key), {servers[1], servers[2]}).servers == servers) << key;
  }
}

}  // namespace
}  // namespace hansa::cache_nodes::wrong_bytes_test
