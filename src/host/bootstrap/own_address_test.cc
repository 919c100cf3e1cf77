#include "host/bootstrap/own_address.h"

#include <gtest/gtest.h>

namespace hansa::bootstrap::own_address_test {
namespace {

class OwnAddressOfAPod : public ::testing::Test {
 protected:
  OwnAddressOfAPod() {
    config.http.address = "0.0.0.0";
    network.interfaces = {"10.0.0.7", "127.0.0.1", "172.17.0.1", "fe80::1%eth0"};
    network.default_route = "172.17.0.1";
    network.resolve = [](const std::string& host) -> std::vector<std::string> {
      if (host == "zot-1.zot") return {"10.0.0.7"};
      if (host == "zot") return {"10.0.0.7", "10.0.0.8"};
      return {host};
    };
  }
  std::string peer() const { return own_address(config, 5000, network).peer; }

  config::Config config;
  NetworkFacts network;
};

TEST_F(OwnAddressOfAPod, WildcardFallsBackFromTheDefaultRouteToLoopback) {
  EXPECT_EQ(peer(), "172.17.0.1:5000");
  network.default_route = "fd00::7";
  EXPECT_EQ(own_address(config, 5000, network).url, "http://[fd00::7]:5000");
  network.default_route.clear();
  EXPECT_EQ(peer(), "10.0.0.7:5000");
  network.interfaces = {"127.0.0.1", "fe80::1%eth0"};
  EXPECT_EQ(peer(), "127.0.0.1:5000");
}

TEST_F(OwnAddressOfAPod, OnlyAMemberThatNamesThisListenerIsUsed) {
  config.cluster.members = {"zot:5000", "10.0.0.8:5000", "127.0.0.1:5001", "zot-1.zot:5000"};
  EXPECT_EQ(peer(), "zot-1.zot:5000");
  config.http.address = "127.0.0.1";
  EXPECT_EQ(peer(), "127.0.0.1:5000");
}

TEST_F(OwnAddressOfAPod, ConfiguredAddressesWin) {
  config.cluster.peer = "node.example:6000";
  EXPECT_EQ(peer(), "node.example:6000");
  EXPECT_EQ(own_address(config, 5000, network).url, "http://node.example:5000");
  config.cluster.url = "https://registry.example";
  EXPECT_EQ(own_address(config, 5000, network).url, "https://registry.example");
}

}  // namespace
}  // namespace hansa::bootstrap::own_address_test
