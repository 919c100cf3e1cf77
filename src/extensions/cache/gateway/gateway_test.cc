#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "extensions/cache/gateway/relayed_request.h"
#include "extensions/cache/gateway/roster.h"

namespace hansa::cache::gateway_test {
namespace {

using testing::ElementsAre;

Report report_of(std::string site, std::string url) {
  return {.url = std::move(url), .version = "1", .site = std::move(site)};
}

TEST(Roster, ListsTheLiveNodesOfOneSiteAndIsCompleteOnlyAfterAWhile) {
  Roster roster;
  const io::MonotonicTime start;
  roster.record(report_of("there", "c"), start);
  EXPECT_FALSE(roster.record(report_of("here", "a"), start).complete);
  const SiteView both = roster.record(report_of("here", "b"), start + roster_settle_time);
  EXPECT_TRUE(both.complete);
  EXPECT_THAT(both.nodes, ElementsAre("a", "b"));
  const SiteView after_a_pause = roster.record(report_of("here", "b"), start + report_lifetime);
  EXPECT_THAT(after_a_pause.nodes, ElementsAre("b"));
  EXPECT_FALSE(after_a_pause.complete);
  Report leaving = report_of("here", "b");
  leaving.leaving = true;
  roster.record(leaving, start + report_lifetime);
  EXPECT_TRUE(roster.list(start + report_lifetime).empty());
}

TEST(Roster, IsBounded) {
  Roster roster;
  for (std::size_t i = 0; i <= max_site_nodes; ++i) roster.record(report_of("here", std::to_string(i)), {});
  EXPECT_EQ(roster.list({}).size(), max_site_nodes);
  for (std::size_t i = 0; i < max_cache_nodes; ++i) roster.record(report_of(std::to_string(i), "a"), {});
  EXPECT_EQ(roster.list({}).size(), max_cache_nodes);
}

TEST(RelayedRequest, BehindAProxyTheClientTakesThePlaceOfTheCacheNode) {
  http::Request request;
  request.connection.client = "10.0.0.1";
  request.connection.certificate = std::make_shared<ClientCertificate>(ClientCertificate{.common_name = "proxy"});
  request.headers.add("X-Forwarded-For", "192.0.2.7, 10.0.0.2");
  request.headers.add("X-Forwarded-Proto", "https");
  request.headers.add(std::string(cache_header), "secret");
  ASSERT_TRUE(adopt_client(request, {.address = "198.51.100.1", .host = "cache", .tls_version = ""}, false, ""));
  EXPECT_EQ(request.connection.client, "10.0.0.1");
  EXPECT_EQ(request.connection.certificate, nullptr);
  EXPECT_THAT(request.headers.all("X-Forwarded-For"), ElementsAre("198.51.100.1, 10.0.0.2"));
  EXPECT_FALSE(request.headers.get("X-Forwarded-Proto"));
  EXPECT_FALSE(request.headers.get(cache_header));
  EXPECT_THAT(request.relay->forwarded_for, ElementsAre("192.0.2.7", "10.0.0.2"));
}

}  // namespace
}  // namespace hansa::cache::gateway_test
