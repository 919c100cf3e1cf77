#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <optional>
#include <ranges>
#include <string>
#include <tuple>
#include <vector>

#include "app/testing/all_extensions_installed.h"
#include "extensions/accounts/setup/config.h"
#include "extensions/bearer/setup/config.h"
#include "extensions/cache/setup/config.h"
#include "extensions/events/setup/config.h"
#include "extensions/ldap/setup/config.h"
#include "extensions/mirror/setup/config.h"
#include "extensions/openid/setup/config.h"
#include "extensions/policy/setup/config.h"
#include "extensions/scan/setup/config.h"
#include "extensions/search/setup/config.h"
#include "extensions/trust/setup/config.h"
#include "extensions/ui/setup/config.h"
#include "host/config/config.h"
#include "host/config/key_table.h"
#include "host/config/key_values.h"

namespace hansa::config::config_defaults_test {
namespace {

using Json = nlohmann::json;

// Valid files in which every key with a default has a place. They have as few keys and sections as possible.
std::vector<Json> sample_files() {
  const std::vector<std::string> parts = {
      "{}",
      R"({"role":"cache"})",
      R"({"storage":{"storageDriver":{"name":"s3","bucket":"b"}}})",
      R"({"storage":{"storageDriver":{"name":"azure","accountname":"a","container":"c"},
                     "cacheDriver":{"name":"redis"}}})",
      R"({"storage":{"subPaths":{"/a":{}},"retention":{"policies":[{"repositories":["b"],"keepTags":[{}],
                     "keepUntagged":{}}]}},"cluster":{"metadata":{"etcd":{"endpoints":["e:1"]}}}})",
      R"({"http":{"tls":{"cert":"c","key":"k","cacert":"a"},"accessControl":{},"auth":{
            "ldap":{"address":"l","baseDN":"b","userAttribute":"uid"},
            "openid":{"providers":{"p":{"clientid":"c","issuer":"https://i"}}},
            "bearer":{"realm":"https://r","service":"s","awsSecretsManager":{"region":"r","secretName":"n"},
                      "upstreamTokenEndpoint":{"realm":"https://u","service":"s"},
                      "oidc":[{"issuer":"https://i","audiences":["a"]}]}}}})",
      R"({"http":{"accessControl":{}},
            "extensions":{"metrics":{},"scrub":{},"search":{"cve":{}},"ui":{},"trust":{"cosign":true},
            "lint":{"mandatoryAnnotations":["a"]},"policy":{"rules":[{"repositories":["a"],"denySeverity":"HIGH"}]},
            "events":{"enable":true,"sinks":[{"type":"http","address":"http://s"}]},
            "sync":{"registries":[{"urls":["https://u"],"content":[{"prefix":"a"}],"credentialHelper":"oauth2",
                    "oauth2CredentialHelper":{"tokenURL":"https://t","assertionFile":"f"}}]}}})",
      R"({"extensions":{"pushMirrors":{"registries":[{"name":"west","url":"https://w","content":[{"prefix":"a"}],
            "credentialHelper":"oauth2","oauth2CredentialHelper":{"tokenURL":"https://t","assertionFile":"f"}}]}}})",
      R"({"extensions":{"search":{"cve":{"trivy":{"sbom":{"enable":true}}}}}})",
      R"({"storage":{"storageDriver":{"name":"s3","bucket":"b"},"subPaths":{"/a":{
            "storageDriver":{"name":"s3","bucket":"c"},
            "retention":{"policies":[{"repositories":["a"],"keepTags":[{}],"keepUntagged":{}}]}}}}})",
      R"({"storage":{"storageDriver":{"name":"s3","bucket":"b"},"subPaths":{"/a":{
            "storageDriver":{"name":"azure","accountname":"a","container":"c"}}}}})"};
  std::vector<Json> files;
  for (const std::string& part : parts) {
    files.push_back(Json::parse(part));
    files.back()["storage"]["rootDirectory"] = "/d";
  }
  return files;
}

// Returns `file` with a further key, and with the plain sections that lead to it. Returns nullopt if the file has the
// key, or lacks a feature, a list or a map above it, because adding those means something.
std::optional<Json> with_key(Json file, std::string_view path, const std::string& value) {
  Json* at = &file;
  const Schema* schema = &key_schema();
  for (const auto part : std::views::split(path, '.')) {
    const std::string name{std::string_view(part)};
    schema = schema->children.at(lower(name)).get();
    const Type type = schema->key->type;
    const bool is_section = !schema->children.empty();
    if (name != "*" && (is_section ? type != Type::object && !at->contains(name) : at->contains(name))) {
      return std::nullopt;
    }
    at = name == "*" ? &at->front() : &(*at)[name];
    if (type == Type::objects) at = &at->front();
  }
  *at = value;
  return file;
}

// Returns the names of the parts that differ. The bindings stop compiling when a member is added.
std::string differences(const Config& a, const Config& b) {
  const auto http_of = [](const Config& config) {
    const auto& [address, port, origin, url, proxies, transfer, shutdown, public_lifetime, tls, limits, realm, rates,
                 logins, access] = config.http;
    const auto& [htpasswd, delay, mtls, fallback, only_namespaces, directory, local_users, keys, browsers, providers,
                 workloads, token_server, token_realm, service, files, settings] = logins;
    return std::tuple(address, port, origin, url, proxies.size(), transfer, shutdown, public_lifetime, tls.has_value(),
                      limits, realm, rates, htpasswd, delay, mtls, fallback, only_namespaces, directory, local_users,
                      keys, providers.size(), workloads, token_server, token_realm, service,
                      access ? access->canonical() : "none");
  };
  const auto rest_of = [](const Config& config) {
    const auto& [file, files, storage, listener, members, cache_node, extensions, groups, level, output, audit, metrics,
                 scrub, warnings, notes, values] = config;
    return std::tuple(cache_node, groups, level, output, audit, metrics, scrub);
  };
  Cluster members = b.cluster;
  members.configured = a.cluster.configured;
  return std::string(a.storage == b.storage ? "" : " storage") + (a.cluster == members ? "" : " cluster") +
         (http_of(a) == http_of(b) ? "" : " http") + (rest_of(a) == rest_of(b) ? "" : " others");
}

auto extensions_of(const Config& config) {
  const TypeMap& logins = config.http.auth.settings;
  const TypeMap& others = config.extensions;
  return std::tuple(logins.get<Ldap>(), logins.get<Accounts>(), logins.get<openid::Settings>(),
                    logins.get<bearer::Settings>(), others.get<events::Settings>(), others.get<Scans>(),
                    others.get<trust::Settings>(), others.get<policy::Settings>().canonical, others.get<Sync>(),
                    others.get<CacheNode>(), others.get<Search>(), others.get<api::ui::Pages>());
}

Config read_sample(const Json& file) {
  const auto config = parse("c.json", file.dump());
  EXPECT_TRUE(config) << config.error().message;
  return config ? *config : Config{};
}

TEST(Defaults, OmittingAKeyOrItsSectionEqualsWritingItsDefault) {
  std::vector<std::pair<Json, Config>> samples;
  for (const Json& file : sample_files()) samples.emplace_back(file, read_sample(file));
  for (const Key* key : key_table()) {
    if (key->fallback.empty()) continue;
    int compared = 0;
    for (const auto& [file, omitted] : samples) {
      const auto extended = with_key(file, key->path, std::string(key->fallback));
      if (!extended) continue;
      const auto written = parse("c.json", extended->dump());
      if (!written) continue;  // This deployment refuses the key.
      // These sections do not appear without a purpose.
      if (key->path.starts_with("http.accessControl.") && !omitted.http.policy) continue;
      ++compared;
      EXPECT_EQ(differences(omitted, *written), "") << key->path << " in " << file.dump();
      EXPECT_TRUE(extensions_of(omitted) == extensions_of(*written)) << key->path << " in " << file.dump();
      EXPECT_TRUE(omitted.key_values == written->key_values) << key->path << " in " << file.dump();
    }
    EXPECT_GT(compared, 0) << key->path << " has no place in sample_files()";
  }
}

TEST(Defaults, InitialisersEqualTheKeyTable) {
  const std::vector<Json> files = sample_files();
  Config initial;
  initial.storage.root = "/d";
  Config read = read_sample(files[0]);
  read.cluster.url = read.cluster.peer = read.cluster.listen = "";  // They follow from http.address.
  EXPECT_EQ(differences(initial, read), "");
  EXPECT_TRUE(read_sample(files[1]).extensions.get<CacheNode>() == CacheNode{});
  ClusterEtcd etcd;
  etcd.endpoints = {"e:1"};
  EXPECT_TRUE(read_sample(files[4]).cluster.etcd == etcd);
  EXPECT_EQ(built_in("/s").cluster.read_lease, initial.cluster.read_lease);
}

TEST(Defaults, ANodeOnABucketTakesReadLeasesWithoutAClusterSection) {
  EXPECT_EQ(read_sample(sample_files()[2]).cluster.read_lease, std::chrono::seconds(2));
}

TEST(KeyTable, AcceptedKeysSayThatTheyHaveNoEffect) {
  for (const Key* key : key_table()) {
    if (key->state == State::accepted) {
      EXPECT_TRUE(key->help.starts_with("No effect")) << key->path;
    }
  }
}

TEST(KeyTable, TheRunWithoutAFileFindsTheRowsBehindConditionsAndInLists) {
  std::deque<Key> table;
  Problems problems;
  int member = 7;
  for (const Keys& entry : Keys(table, problems).when(false).list("list", "A list").entries()) {
    entry.bind(member, "key", "1", "A key", {.min = 2}).reloaded();
  }
  ASSERT_EQ(table.size(), 2U);
  EXPECT_EQ(table[1].path, "list.key");
  EXPECT_EQ(table[1].type, Type::integer);
  EXPECT_EQ(table[1].state, State::reloaded);
  EXPECT_EQ(member, 7);
  EXPECT_TRUE(problems.errors.empty());
}

TEST(KeyTable, EachKeyNamesTheFeatureThatReloadsIt) {
  EXPECT_EQ(key_schema().find_path("storage.gc")->key->feature, nullptr);
  EXPECT_EQ(key_schema().find_path("storage.maxRepos")->key->feature, &policy_feature);
  EXPECT_EQ(key_schema().find_path("extensions.sync")->key->feature, &mirror_feature);
}

std::vector<std::string> awaiting_restart(const std::string& before, const std::string& after) {
  const auto fixed = [](const std::string& text) {
    Json file = Json::parse(text);
    file["storage"]["rootDirectory"] = "/d";
    return read_sample(file).key_values.fixed;
  };
  return changed_keys(fixed(before), fixed(after));
}

TEST(Restart, NamesExactlyTheChangedKeysThatAReloadCannotApply) {
  const std::string provider = R"({"http":{"auth":{"openid":{"providers":{"github":{"clientid":"a"}}}}}})";
  const std::tuple<std::string, std::string, std::vector<std::string>> cases[] = {
      {"{}",
       R"({"http":{"port":1,"limits":{"uploads":5}},"log":{"level":"warn","audit":"a"}})",
       {"http.limits.uploads", "http.port", "log.audit"}},
      {R"({"storage":{"gcDelay":"2h"}})", "{}", {"storage.gcDelay"}},
      {R"({"storage":{"gcDelay":"2h"}})", R"({"storage":{"gcdelay":"120m","gc":true},"http":{"port":8080}})", {}},
      {"{}", R"({"storage":{"dedupe":false,"maxRepos":3,"hydrateBlobOnRead":true},"http":{"limits":{}}})", {}},
      {"{}", R"({"extensions":{"search":{},"metrics":{"enable":false}}})", {"extensions.search"}},
      {"{}", R"({"extensions":{"scrub":{"enable":false}}})", {"extensions.scrub.enable"}},
      {"{}", R"({"http":{"tls":{"cert":"c","key":"k"}}})", {"http.tls.cert", "http.tls.key"}},
      {"{}", R"({"storage":{"subPaths":{"/a":{}}}})", {"storage.subPaths./a"}},
      {R"({"storage":{"subPaths":{"/a":{}}}})",
       R"({"storage":{"subPaths":{"/a":{"gc":true,"maxRepoBytes":5}}}})",
       {"storage.subPaths./a.gc"}},
      {R"({"storage":{"retention":{"policies":[{"repositories":["a"]},{"repositories":["b"]}]}}})",
       R"({"storage":{"retention":{"policies":[{"repositories":["a"]},{"repositories":["c"]}]}}})",
       {"storage.retention.policies[1].repositories"}},
      {"{}", R"({"cluster":{"replicas":2,"route":"local"}})", {"cluster.route"}},
      {"{}", provider, {"http.auth.openid.providers"}},
      {provider, R"({"http":{"auth":{"openid":{"providers":{"github":{"clientid":"b"}}}}}})", {}},
  };
  for (const auto& [before, after, keys] : cases) EXPECT_EQ(awaiting_restart(before, after), keys) << after;
}

// A key that is added to the table needs a restart until its row says otherwise.
TEST(Restart, EveryFlagThatChangesTheSettingsIsNoticed) {
  for (const Json& file : sample_files()) {
    const Config before = read_sample(file);
    for (const Key* key : key_table()) {
      if (key->type != Type::boolean) continue;
      const auto flipped = with_key(file, key->path, key->fallback == "true" ? "false" : "true");
      if (!flipped) continue;
      const auto after = parse("c.json", flipped->dump());
      if (!after || key->state == State::accepted || differences(before, *after).empty()) continue;
      EXPECT_FALSE(before.key_values == after->key_values) << key->path;
    }
  }
}

}  // namespace
}  // namespace hansa::config::config_defaults_test
