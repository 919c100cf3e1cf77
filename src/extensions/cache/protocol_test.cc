#include "extensions/cache/protocol.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/io/problems.h"
#include "extensions/cache/join_url.h"

namespace hansa::cache::protocol_test {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(JoinUrl, NamesSeveralServersWithDefaultPortsAndPaths) {
  const auto url = parse_join_url("hansa-cache://Registry.example/hub,[::1]:5000/#0a.1b");
  ASSERT_TRUE(url);
  EXPECT_EQ(url->servers, (std::vector<Server>{{true, "registry.example:443", "/hub"}, {true, "[::1]:5000", ""}}));
  EXPECT_EQ(*parse_join_url(to_string(*url)), *url);
  EXPECT_EQ(parse_join_url("hansa-cache+http://a/#0a.1b")->servers.front().url(), "http://a:80");
  EXPECT_FALSE(parse_join_servers({"https://a", "http://b"}));
}

TEST(JoinUrl, ErrorsDoNotRepeatTheCredential) {
  for (const char* url : {"hansa://a:1/#c0ffee", "hansa-cache://#c0ffee", "hansa-cache://a:0/#c0ffee",
                          "hansa-cache://a/c0ffee", "hansa-cache://a/#c0ffee\r\n"}) {
    const auto parsed = parse_join_url(url);
    ASSERT_FALSE(parsed) << url;
    EXPECT_THAT(parsed.error().message, Not(HasSubstr("c0ffee")));
  }
}

TEST(Grant, HoldsOnlyForItsRegistryItsSiteAndItsLifetime) {
  const auto at = [](int seconds) { return io::WallTime(std::chrono::seconds(seconds)); };
  const std::string field = sign_grant(
      {.site = "here", .repository = *oci::RepositoryName::parse("a/b"), .digest = {}, .size = 7, .expires = 100}, "s");
  EXPECT_EQ(verify_grant(field, "s", "here", at(99))->size, 7U);
  EXPECT_FALSE(verify_grant(field, "s", "here", at(100)));
  EXPECT_FALSE(verify_grant(field, "s", "there", at(99)));
  EXPECT_FALSE(verify_grant(field, "other", "here", at(99)));
}

TEST(Report, HasOnlyAFewKnownProblemsWithShortPrintableTexts) {
  Report report{.url = "http://a:80", .version = "1"};
  report.problems = {{"a_new_type", "x"}, {"audit_log_unwritable", "line\n\x1b[2J"}};
  for (const problems::Type& type : problems::all_types) report.problems.emplace(type.name, std::string(2000, 'x'));
  const auto shown = decode_report(encode(report))->problems;
  EXPECT_EQ(shown.size(), max_reported_problems);
  EXPECT_FALSE(shown.contains("a_new_type"));
  EXPECT_EQ(shown.at("audit_log_unwritable"), "line??[2J");
  EXPECT_EQ(shown.at("cache_disk_failing").size(), max_reported_problem_bytes);
}

TEST(Report, NamesOnlyAFewWellFormedAvoidedPeersAndCannotClaimToBeMissing) {
  Report report{.url = "http://a:80",
                .version = "1",
                .avoided = {{"a bad URL", {"down"}}, {"http://b:80", {"a_new_cause", "down", "down"}}},
                .silent_seconds = 5};
  EXPECT_EQ(decode_report(encode(report))->avoided, (io::Avoidances{{"http://b:80", {"down"}}}));
  EXPECT_EQ(decode_report(encode(report))->silent_seconds, 0U);
  for (int port = 1; port < 20; ++port) report.avoided["http://c:" + std::to_string(port)] = {"late"};
  EXPECT_EQ(decode_report(encode(report))->avoided.size(), io::max_reported_avoidances);
}

}  // namespace
}  // namespace hansa::cache::protocol_test
