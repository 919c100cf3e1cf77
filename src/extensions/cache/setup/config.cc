#include "extensions/cache/setup/config.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "extensions/cache/join_url.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key cache_keys[] = {
    {"role", text, built, "store", "What this node is: store (it holds the registry) or cache (a cache node)"},
    {"cache", object, built, "", "Settings of a cache node"},
    {"cache.join", text, built, "", "Join URL that `hansa cache create` has printed; default: the option --join"},
    {"cache.url", text, built, "",
     "URL at which the other cache nodes reach this one; default: from http.address, or the default route"},
    {"cache.cacert", text, built, "",
     "CA file for verifying the store nodes and the other cache nodes (PEM); default: the system's authorities"},
    {"cache.peerName", text, built, "",
     "Name in the certificates of the other cache nodes; default: the host of their URL"},
    {"cache.discoverStores", boolean, built, "true",
     "Also use the members of the cluster that the join URL does not name, if they can be reached"},
    {"cache.stopDelay", duration, built, "5s", "How long a cache node keeps serving after SIGTERM while /readyz fails"},
};
// clang-format on
}  // namespace rows

namespace {

constexpr io::Duration longest_cache_stop_delay = std::chrono::minutes(5);

void refuse_store_key(const std::string& key, Problems& problems) {
  problems.error(key, "does not apply to a cache node, which leaves this to the store nodes; remove it");
}

void allow_only(const Section& in, const std::string& section, std::initializer_list<std::string_view> allowed) {
  const Value* value = in.find(section);
  if (value == nullptr) return;
  for (const Value::Field& field : value->fields) {
    if (std::ranges::find(allowed, field.name) == allowed.end())
      refuse_store_key(section + "." + field.name, in.problems());
  }
}

void refuse_store_keys(const Section& in) {
  if (in.has("cluster")) refuse_store_key("cluster", in.problems());
  allow_only(in, "storage", {"rootDirectory", "cacheSize", "verifyEvery"});
  allow_only(in, "http", {"address", "port", "tls", "limits", "readTimeout", "writeTimeout", "shutdownTimeout"});
  allow_only(in, "http.limits", {"connections", "connectionsPerClient"});
  allow_only(in, "log", {"level", "output"});
  allow_only(in, "extensions", {"metrics"});
}

void check_cache_urls(const CacheNode& node, bool tls, Problems& problems) {
  if (!node.join.empty()) {
    if (const auto url = cache::parse_join_url(node.join); !url) problems.error("cache.join", url.error().message);
  }
  if (node.url.empty()) return;
  const auto server = cache::parse_server(node.url);
  if (!server) {
    problems.error("cache.url", "is not valid: " + server.error().message);
  } else if (server->tls != tls) {
    problems.error("cache.url", "must start with https:// if http.tls is set, and otherwise with http://");
  }
}

std::optional<CacheNode> read_cache_node(const Section& in) {
  const std::string role = in.text("role");
  if (role != "cache") {
    if (role != "store") in.error("role", "must be store or cache, not \"" + role + "\"");
    if (in.has("cache")) in.error("cache", R"(applies only to a cache node; add "role": "cache")");
    return std::nullopt;
  }
  refuse_store_keys(in);
  const CacheNode node{.join = in.text("cache.join"),
                       .url = in.text("cache.url"),
                       .cacert = in.text("cache.cacert"),
                       .peer_name = in.text("cache.peerName"),
                       .discover_stores = in.flag("cache.discoverStores"),
                       .stop_delay = in.duration("cache.stopDelay")};
  check_cache_urls(node, in.has("http.tls"), in.problems());
  if (node.stop_delay < io::Duration::zero() || node.stop_delay > longest_cache_stop_delay) {
    in.error("cache.stopDelay", "must be from 0s to 5m");
  }
  return node;
}

void read_cache_feature(const Section& file, Config& out) {
  out.extensions.set(read_cache_node(file).value_or(CacheNode()));
}

void check_cache_feature(const ValidFile& file) {
  if (!file.config.cache_node) return;
  check_own_url(file, "cache.url", file.in.text("cache.url"), /*names_this_node=*/true);
  if (file.config.http.tls) return;
  const Section section = file.given.object("cache");
  section.warn_unused({"peerName"}, "without http.tls, because the cache nodes then use plain HTTP; remove it");
  if (const auto join = cache::parse_join_url(file.config.extensions.get<CacheNode>().join);
      join && !join->servers.front().tls) {
    section.warn_unused({"cacert"}, "without http.tls while cache.join names store nodes without TLS; remove it");
  }
}

}  // namespace

constinit const Feature cache_feature{rows::cache_keys, read_cache_feature, check_cache_feature};

}  // namespace hansa::config
