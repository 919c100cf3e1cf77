#include "extensions/cache/setup/config.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "extensions/cache/join_url.h"
#include "host/config/units.h"

namespace hansa::config {
namespace {

constexpr std::string_view store_key_problem =
    "does not apply to a cache node, which leaves this to the store nodes; remove it";

void allow_only(const Keys& section, std::initializer_list<std::string_view> allowed) {
  if (!section.present()) return;
  for (const Value::Field& field : section.value()->fields) {
    if (std::ranges::find(allowed, field.name) == allowed.end()) section.at(field.name).error(store_key_problem);
  }
}

void refuse_store_keys(const Keys& file) {
  file.at("cluster").if_present().error(store_key_problem);
  allow_only(file.at("storage"), {"rootDirectory", "cacheSize", "verifyEvery"});
  allow_only(file.at("http"),
             {"address", "port", "tls", "trustedProxies", "limits", "readTimeout", "writeTimeout", "shutdownTimeout"});
  allow_only(file.at("http.limits"), {"connections", "connectionsPerClient", "bandwidth"});
  allow_only(file.at("log"), {"level", "output"});
  allow_only(file.at("extensions"), {"metrics"});
}

FreeSpace to_free_space(const Setting& key) {
  const std::string text = key.text();
  if (!text.ends_with('%')) {
    return {.bytes = ToBytes{"must be a size such as 10GiB, a share of the disk such as 20%, or 0"}(key)};
  }
  const auto percent = parse_integer(std::string_view(text).substr(0, text.size() - 1));
  if (percent && *percent >= 0 && *percent < 100) return {.percent = static_cast<std::uint64_t>(*percent)};
  key.error("must be a whole share of the disk from 0% to 99%, not \"" + text + "\"");
  return {};
}

CacheNode read_cache_node(const Keys& in, bool tls) {
  CacheNode out;
  const Setting join_key =
      in.bind(out.join, "join", "", "Join URL that `hansa cache create` has printed; default: the option --join");
  const auto join = cache::parse_join_url(out.join);
  if (join_key.filled() && !join) join_key.error(join.error().message);
  const Setting url =
      in.bind(out.url, "url", "",
              "URL at which the other cache nodes reach this one; default: from http.address, or the default route");
  if (const auto server = cache::parse_server(out.url); url.filled() && !server) {
    url.error("is not valid: " + server.error().message);
  } else if (url.filled() && server->tls != tls) {
    url.error("must start with https:// if http.tls is set, and otherwise with http://");
  }
  in.bind(out.peer_name, "peerName", "",
          "Name in the certificates of the other cache nodes; default: the host of their URL")
      .unused_if(!tls, "without http.tls, because the cache nodes then use plain HTTP; remove it");
  in.bind(out.cacert, "cacert", "",
          "CA file for verifying the store nodes and the other cache nodes (PEM); default: the system's authorities")
      .unused_if(!tls && join && !join->servers.front().tls,
                 "without http.tls while cache.join names store nodes without TLS; remove it");
  in.bind(out.peer_cacert, "peerCacert", "", "CA file for verifying only the other cache nodes; default: cache.cacert")
      .unused_if(!tls, "without http.tls, because the cache nodes then use plain HTTP; remove it");
  in.bind(
      out.min_free_space, "minFreeSpace", "0",
      "Free space that the cache leaves on its disk, such as 50GiB or 20%; 0 means 1GiB, or a quarter of a small disk",
      to_free_space);
  in.bind(out.discover_stores, "discoverStores", "true",
          "Also use the members of the cluster that the join URL does not name, if they can be reached");
  in.bind(out.stop_delay, "stopDelay", "5s", "How long a cache node keeps serving after SIGTERM while /readyz fails",
          stop_delay_range);
  return out;
}

void read_cache_feature(const Keys& file, Config& config) {
  std::string role;
  file.bind(role, "role", "store", "The role of this node: store (it holds the registry) or cache (a cache node)")
      .error_if(role != "store" && role != "cache", "must be store or cache, not \"" + role + "\"");
  config.cache_node = role == "cache";
  if (config.cache_node) refuse_store_keys(file);
  const Keys in = file.refused_if(!config.cache_node, R"(applies only to a cache node; add "role": "cache")");
  config.extensions.set(read_cache_node(in.section("cache", "Settings of a cache node"), config.http.tls.has_value()));
}

void check_cache_feature(const ValidFile& file) {
  check_own_url(file, "cache.url", file.config.extensions.get<CacheNode>().url, /*names_this_node=*/true);
}

}  // namespace

constinit const Feature cache_feature{read_cache_feature, check_cache_feature};

}  // namespace hansa::config
