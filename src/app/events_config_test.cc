#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "app/testing/all_extensions_installed.h"
#include "extensions/events/setup/config.h"
#include "host/config/config.h"

namespace hansa::config::events_config_test {
namespace {

Result<Config> parse_events(const std::string& keys) {
  return parse("c.json", R"({"storage":{"rootDirectory":"/d"},"extensions":{"events":{)" + keys + "}}}");
}

std::string enabled_sinks(const std::string& sinks) {
  return R"("enable":true,"sinks":[)" + sinks + "]";
}

TEST(EventsConfig, IsOffWithoutEnableAsInZot) {
  const Config config = parse_events(R"("sinks":[{"type":"http","address":"http://a"}])").value();
  EXPECT_TRUE(config.extensions.get<events::Settings>().sinks.empty());
  EXPECT_THAT(config.warnings, ::testing::Contains(::testing::HasSubstr("\"enable\": true")));
}

TEST(EventsConfig, SinkKeepsItsIdWhenCredentialsAndOrderChange) {
  const std::string other = R"({"type":"nats","address":"a:4222, tls://b","channel":"c"})";
  const auto first = parse_events(enabled_sinks(R"({"type":"http","address":"http://a"},)" + other))
                         .value()
                         .extensions.get<events::Settings>();
  const std::string with_token = R"({"type":"http","address":"http://a","credentials":{"token":"t"}})";
  const auto second = parse_events(enabled_sinks(other + "," + with_token)).value().extensions.get<events::Settings>();
  EXPECT_EQ(first.sinks.at(0).id, second.sinks.at(1).id);
  EXPECT_EQ(shared_event_settings(first), shared_event_settings(second));
  const auto twice =
      parse_events(enabled_sinks(with_token + "," + with_token)).value().extensions.get<events::Settings>();
  EXPECT_NE(twice.sinks.at(0).id, twice.sinks.at(1).id);
}

TEST(EventsConfig, SinksThatDifferInTheirFiltersKeepTheirIdsInAnyOrder) {
  const std::string web = R"({"type":"http","address":"http://a","repositories":["web/**"]})";
  const std::string all = R"({"type":"http","address":"http://a"})";
  const auto first = parse_events(enabled_sinks(web + "," + all)).value().extensions.get<events::Settings>();
  const auto second = parse_events(enabled_sinks(all + "," + web)).value().extensions.get<events::Settings>();
  EXPECT_EQ(first.sinks.at(0).id, second.sinks.at(1).id);
}

TEST(EventsConfig, NamesTheKeyOfAMistakeAndNoSecret) {
  const std::string http = R"({"type":"http","address":"http://a",)";
  const std::vector<std::pair<std::string, std::string>> mistakes = {
      {R"({"type":"kafka"})", "sinks[0].type"},
      {R"({"type":"http","address":"a.example/hunter2"})", "sinks[0].address"},
      {R"({"type":"http","address":"http://u:hunter2@a"})", "sinks[0].address"},
      {http + R"("proxy":"u:hunter2@p"})", "sinks[0].proxy"},
      {http + R"("headers":{"X-A":"hunter2\nX-B: 1"}})", "sinks[0].headers"},
      {http + R"("headers":{"Ce-Id":"1"}})", "sinks[0].headers"},
      {http + R"("headers":{"Authorization":"hunter2"},"credentials":{"token":"t"}})", "sinks[0].headers"},
      {http + R"("tlsConfig":{"certFile":"c"}})", "sinks[0].tlsConfig.keyFile"},
      {R"({"type":"nats","address":"http://u:hunter2@a","channel":"c"})", "sinks[0].address"},
      {R"({"type":"nats","address":"nats://a"})", "sinks[0].channel"},
      {R"({"type":"nats","address":"nats://a","channel":"a.*"})", "sinks[0].channel"}};
  for (const auto& [sink, key] : mistakes) {
    const auto config = parse_events(enabled_sinks(sink));
    ASSERT_FALSE(config) << sink;
    EXPECT_THAT(config.error().message, ::testing::HasSubstr(key + ": "));
    EXPECT_FALSE(config.error().message.contains("hunter2")) << sink;
  }
  EXPECT_FALSE(parse_events(R"("enable":true,"typePrefix":"a..b")"));
}

}  // namespace
}  // namespace hansa::config::events_config_test
