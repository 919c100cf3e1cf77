#include "cluster/routing/client_url.h"

#include <gtest/gtest.h>

#include "cluster/routing/client_url_monitor.h"

namespace hansa::cluster::client_url_test {
namespace {

constexpr ClientTraits refusing_client{.secure = false, .follows_private = false};
constexpr ClientTraits following_client{.secure = false, .follows_private = true};

TEST(ClientUrl, NoClientIsRedirectedToAMalformedUrl) {
  for (const char* bad : {"", "ftp://r1.example", "http://", "http://:5000", "http://[::1", "r1.example"}) {
    EXPECT_FALSE(may_redirect_to(bad, {.follows_private = true, .on_this_machine = true})) << bad;
  }
}

TEST(ClientUrl, EveryClientIsRedirectedToHostNamesAndPublicAddresses) {
  for (const char* url : {"http://r1.example:5000", "https://r1.example", "http://localhost:5000", "http://8.8.8.8",
                          "http://172.15.0.1", "http://1.2.3.4.example", "http://100.64.0.1", "http://[2001:db8::1]"}) {
    EXPECT_TRUE(may_redirect_to(url, refusing_client)) << url;
  }
}

TEST(ClientUrl, PrivateAddressesDependOnTheClient) {
  for (const char* url : {"http://10.1.2.3", "http://192.168.1.1:80/", "https://172.16.0.1", "http://[fd00::1]:5000",
                          "http://[::ffff:10.0.0.1]"}) {
    EXPECT_TRUE(may_redirect_to(url, following_client)) << url;
    EXPECT_FALSE(may_redirect_to(url, refusing_client)) << url;
  }
  for (const char* agent : {"containerd/1.6.20", "docker/27.1.1 go/go1.21", "skopeo/1.9.3", "oras-go"}) {
    EXPECT_TRUE(follows_private_redirects(agent)) << agent;
  }
  for (const char* agent :
       {"", "crane/v0.22.1 go-containerregistry/v0.22.1", "docker/1 go-containerregistry", "new/1"}) {
    EXPECT_FALSE(follows_private_redirects(agent)) << agent;
  }
}

TEST(ClientUrl, NoClientIsRedirectedToLocalAddressesOrFromTlsToPlainHttp) {
  for (const char* url : {"http://127.0.0.1:5000", "http://[::1]:5000", "http://169.254.1.1", "http://0.0.0.0:5000",
                          "http://[fe80::1]", "http://[fe80::1%25eth0]", "http://"}) {
    EXPECT_FALSE(may_redirect_to(url, following_client)) << url;
    EXPECT_FALSE(may_redirect_to(url, {.on_this_machine = true})) << url;
  }
  EXPECT_TRUE(may_redirect_to("http://127.0.0.1:9000/key", {.follows_private = true, .on_this_machine = true}));
  EXPECT_TRUE(may_redirect_to("https://r1.example", {.secure = true, .follows_private = true}));
  EXPECT_FALSE(may_redirect_to("http://r1.example", {.secure = true, .follows_private = true}));
}

TEST(ClientUrl, BalancingLimitsNameTheClientsAndUrls) {
  const std::vector<std::string> named = {"https://r1.example", "https://r2.example"};
  EXPECT_TRUE(balancing_limits(Route::redirect, named).empty());
  EXPECT_EQ(balancing_limits(Route::proxy, named).size(), 1U);
  const std::vector<std::string> mixed = {"http://127.0.0.1", "https://10.0.0.1", "http://r3.example"};
  const auto limits = balancing_limits(Route::redirect, mixed);
  ASSERT_EQ(limits.size(), 3U);
  EXPECT_TRUE(limits[0].contains("redirects to http://127.0.0.1,"));
  EXPECT_TRUE(limits[1].contains("unknown clients to https://10.0.0.1,"));
  EXPECT_TRUE(limits[2].contains("TLS to http://r3.example,"));
}

TEST(ClientUrl, AClusterWithoutTlsHasNoLimitForClientsWithTls) {
  const std::vector<std::string> plain = {"http://r1.example", "http://r2.example"};
  EXPECT_TRUE(balancing_limits(Route::automatic, plain).empty());
}

TEST(JudgeProbe, OnlyTheMemberItselfCounts) {
  const io::NodeId id("n1");
  const ProbeAnswer anonymous{.status = 200, .node = ""};
  EXPECT_FALSE(judge_probe(anonymous, id).ready);
  EXPECT_FALSE(judge_probe(ProbeAnswer{.status = 200, .node = "n2"}, id).ready);
}

TEST(JudgeProbe, MemberThatIsNotReadyHasNoWrongUrl) {
  const auto verdict = judge_probe(ProbeAnswer{.status = 503, .node = "n1"}, io::NodeId("n1"));
  EXPECT_FALSE(verdict.ready);
  EXPECT_EQ(verdict.failure, "");
}

TEST(ClientUrl, AHostFieldNamesAUrlWithOrWithoutTheDefaultPort) {
  EXPECT_TRUE(is_host_of("https://node1.example/registry", "Node1.example:443"));
  EXPECT_TRUE(is_host_of("https://node1.example:443", "node1.example"));
  EXPECT_TRUE(is_host_of("http://[fd00::1]:5000", "[fd00::1]:5000"));
  for (const char* host : {"", "node1.example", "node1.example:443", "registry.example:5000", "a b"}) {
    EXPECT_FALSE(is_host_of("https://node1.example:5000", host)) << host;
  }
}

TEST(ClientUrl, AnExternalUrlOfAnotherServerTurnsOffOnlyAutomaticRedirects) {
  const char* own = "https://node1.example:5000";
  EXPECT_EQ(effective_route(Route::automatic, own, {}), Route::automatic);
  EXPECT_EQ(effective_route(Route::automatic, own, {"https://node1.example:5000/registry"}), Route::automatic);
  EXPECT_EQ(effective_route(Route::automatic, own, {"https://node1.example"}), Route::behind_proxy);
  EXPECT_EQ(effective_route(Route::redirect, own, {"https://registry.example"}), Route::redirect);
}

}  // namespace
}  // namespace hansa::cluster::client_url_test
