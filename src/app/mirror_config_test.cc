#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "app/testing/all_extensions_installed.h"
#include "extensions/mirror/setup/config.h"
#include "host/config/config.h"
#include "host/config/key_table.h"

namespace hansa::config::mirror_config_test {
namespace {

using namespace std::chrono_literals;

// Parses a file with one upstream. `keys` is empty or starts with a comma.
Result<Config> parse_upstream(const std::string& keys) {
  return parse("c.json", R"({"storage":{"rootDirectory":"/d"},"http":{"accessControl":{}},)"
                         R"("extensions":{"sync":{"credentialsFile":"auth.json",)"
                         R"("registries":[{"urls":["https://a.example"])" +
                             keys + "}]}}}");
}

Sync sync_with(const std::string& keys) {
  const auto config = parse_upstream(keys);
  EXPECT_TRUE(config) << config.error().message;
  if (!config) return Sync{.registries = {SyncRegistry{}}};
  return config->extensions.get<Sync>();
}

TEST(SyncConfig, ReadsTheKeysOfAnUpstream) {
  const auto [connection, behavior] =
      sync_with(R"(,"onDemand":true,"pollInterval":"6h","manifestCheckInterval":"1m","onlySigned":"true",)"
                R"("syncLegacyCosignTags":false,"platforms":"linux/arm64","namespaces":["Docker.IO"],"maxSize":"2GiB",)"
                R"("tlsVerify":false,"certDir":"certs","maxRetries":0,"retryDelay":"2s","maxRetryDelay":"1m",)"
                R"("syncTimeout":"1h","responseHeaderTimeout":"5s","reqConcurrent":3,"reqPerSec":2.5,)"
                R"("content":[{"prefix":"a/**","destination":"/b","stripPrefix":true,"platforms":[],)"
                R"("tags":{"regex":"","excludeRegex":"rc","semver":true}},{"prefix":"c"}])")
          .registries.at(0);
  EXPECT_EQ(connection, (upstream::Settings{.urls = {"https://a.example"},
                                            .tls_verify = false,
                                            .cert_dir = "certs",
                                            .credentials_file = "auth.json",
                                            .max_retries = 0,
                                            .retry_delay = 2s,
                                            .max_retry_delay = 1min,
                                            .response_header_timeout = 5s,
                                            .sync_timeout = 1h,
                                            .concurrent_requests = 3,
                                            .requests_per_second = 2.5}));
  const mirror::ContentSettings first{.prefix = "a/**",
                                      .tag_regex = "",
                                      .tag_exclude_regex = "rc",
                                      .semver = true,
                                      .destination = "/b",
                                      .strip_prefix = true,
                                      .platforms = std::vector<std::string>()};
  EXPECT_EQ(behavior, (mirror::UpstreamSettings{.on_demand = true,
                                                .poll_interval = 6h,
                                                .manifest_check_interval = 1min,
                                                .sync_timeout = 1h,
                                                .only_signed = true,
                                                .legacy_cosign_tags = false,
                                                .content = {first, {.prefix = "c"}},
                                                .platforms = {"linux/arm64"},
                                                .namespaces = {"docker.io"},
                                                .max_bytes = 2ULL << 30,
                                                .cache_signatures = true}));
}

TEST(SyncConfig, TheDefaultsInTheKeyTableAreThoseOfAbsentKeys) {
  constexpr std::string_view prefix = "extensions.sync.registries.";
  for (const Key* key : key_table()) {
    if (!key->path.starts_with(prefix) || key->fallback.empty()) continue;
    const std::string name(key->path.substr(prefix.size()));
    if (name.contains('.')) continue;
    EXPECT_EQ(sync_with(",\"" + name + "\":\"" + std::string(key->fallback) + "\""), sync_with("")) << name;
  }
}

TEST(SyncConfig, AnErrorNamesItsKey) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"("onDemandInBackground":true)", "onDemandInBackground: "},
      {R"("manifestCheckInterval":"1m")", "manifestCheckInterval: "},
      {R"("onDemand":true,"onDemandInBackground":true,"manifestCheckInterval":"1m")", "manifestCheckInterval: "},
      {R"("pollInterval":"-1s")", "pollInterval: "},
      {R"("retryDelay":"2s","maxRetryDelay":"1s")", "maxRetryDelay: "},
      {R"("maxRetries":-1)", "maxRetries: "},
      {R"("reqConcurrent":0)", "reqConcurrent: "},
      {R"("reqPerSec":0)", "reqPerSec: "},
      {R"("reqPerSec":"inf")", "reqPerSec: "},
      {R"("maxSize":"much")", "maxSize: "},
      {R"("namespaces":["https://docker.io"])", "namespaces: "},
      {R"("credentialHelper":"acr")", "credentialHelper: "},
      {R"("credentialHelper":"oauth2")", "oauth2CredentialHelper"},
      {R"("platforms":["linux/amd 64"])", "platforms: "},
      {R"("content":[{"prefix":"a"},{"prefix":"b","tags":{"regex":"("}}])", "content[1].tags.regex: "}};
  for (const auto& [keys, named] : cases) {
    const auto config = parse_upstream("," + keys);
    ASSERT_FALSE(config) << keys;
    EXPECT_THAT(config.error().message, testing::StartsWith("c.json: extensions.sync.registries[0]." + named));
  }
}

TEST(SyncConfig, StreamingNeedsNoneOfZotsConditions) {
  const auto config = parse_upstream(R"(,"onDemand":true,"stream":true,"tlsVerify":false,"maxRetries":3)");
  ASSERT_TRUE(config) << config.error().message;
  EXPECT_THAT(testing::PrintToString(config->warnings), testing::Not(testing::HasSubstr("sync")));
}

TEST(SyncConfig, WarnsAboutAnUpstreamThatIsNeverAsked) {
  EXPECT_THAT(parse_upstream("")->warnings, testing::Contains(testing::HasSubstr("nothing is mirrored")));
  EXPECT_THAT(parse_upstream(R"(,"pollInterval":"1h")")->warnings,
              testing::Contains(testing::HasSubstr("pollInterval: has no effect without content")));
}

TEST(SyncConfig, OnlySettingsThatChangeTheContentMustMatchOnAllMembers) {
  const std::string plain = shared_sync_settings(sync_with(""));
  EXPECT_EQ(shared_sync_settings(sync_with(R"(,"certDir":"a","reqPerSec":1,"syncTimeout":"1m")")), plain);
  for (const char* keys : {R"(,"onDemand":true)", R"(,"maxSize":1)", R"(,"content":[{"prefix":"a"}])"}) {
    EXPECT_NE(shared_sync_settings(sync_with(keys)), plain) << keys;
  }
}

}  // namespace
}  // namespace hansa::config::mirror_config_test
