#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "extensions/cache/gateway/relayed_request.h"
#include "extensions/cache/gateway/roster.h"
#include "extensions/cache/gateway/site_monitor.h"

namespace hansa::cache::gateway_test {
namespace {

using testing::ElementsAre;
using testing::Pair;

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
  EXPECT_EQ(roster.list(io::MonotonicTime() + report_lifetime, true).size(), max_missing_nodes);
}

TEST(Roster, TellsASiteThatHasStoppedFromOneThatIsSilent) {
  Roster roster;
  const io::MonotonicTime start;
  for (const char* site : {"silent", "stopped"}) {
    Report leaving = report_of(site, "a");
    leaving.leaving = true;
    roster.record(report_of(site, "b"), start);
    roster.record(leaving, start);
  }
  roster.record(report_of("silent", "b"), start);
  EXPECT_THAT(roster.site_states(start),
              ElementsAre(Pair("silent", SiteState::reporting), Pair("stopped", SiteState::reporting)));
  EXPECT_THAT(roster.site_states(start + report_lifetime), ElementsAre(Pair("stopped", SiteState::stopped)));
  EXPECT_TRUE(roster.site_states(start + stopped_site_lifetime).empty());
}

TEST(Roster, ListsANodeThatLeftWithoutAnnouncingItUntilItReturnsOrForAWhile) {
  Roster roster;
  const io::MonotonicTime start;
  const auto missing_at = [&](io::Duration time) {
    std::vector<std::pair<std::string, std::uint64_t>> missing;
    for (const Report& one : roster.list(start + time, true)) {
      if (one.silent_seconds > 0) missing.emplace_back(one.url, one.silent_seconds);
    }
    return missing;
  };
  for (const char* url : {"crashed", "returns", "stops"}) roster.record(report_of("here", url), start);
  Report leaving = report_of("here", "stops");
  leaving.leaving = true;
  roster.record(leaving, start);
  EXPECT_THAT(missing_at(report_lifetime), ElementsAre(Pair("crashed", 10U), Pair("returns", 10U)));
  EXPECT_TRUE(roster.list(start + report_lifetime).empty()) << "an older member would show them as running";
  EXPECT_THAT(roster.record(report_of("here", "returns"), start + report_lifetime).nodes, ElementsAre("returns"));
  EXPECT_THAT(missing_at(report_lifetime), ElementsAre(Pair("crashed", 10U)));
  EXPECT_THAT(missing_at(missing_node_lifetime), ElementsAre(Pair("returns", 3590U)));
  roster.forget_missing(start + missing_node_lifetime);
  EXPECT_THAT(missing_at(missing_node_lifetime), ElementsAre());
}

TEST(SiteAssessment, OnlyASiteThatWasInUseAndHasNotStoppedIsSilent) {
  std::vector<accounts::CacheCredentialRecord> credentials;
  for (const std::string site : {"new", "started", "running", "stopped", "cut", "restored"}) {
    auto& credential = credentials.emplace_back();
    credential.id = credential.site = site;
    credential.in_use = site != "new" && site != "started";
    credential.suspended = site == "restored";
  }
  const SiteAssessment found = assess_sites(
      credentials,
      {{"started", SiteState::reporting}, {"running", SiteState::reporting}, {"stopped", SiteState::stopped}});
  EXPECT_THAT(found.in_use, ElementsAre(Pair("started", true), Pair("stopped", false)));
  EXPECT_THAT(found.silent, ElementsAre("cut"));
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
