#include "host/config/cache_node.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "extensions/cache/join_url.h"

namespace hansa::config {
namespace {

constexpr io::Duration longest_cache_stop_delay = std::chrono::minutes(5);

void refuse_store_key(const std::string& key, Problems& problems) {
  problems.error(key, "does not apply to a cache node, which leaves this to the store nodes; remove it");
}

void allow_only(const Reader& in, const std::string& section, std::initializer_list<std::string_view> allowed,
                Problems& problems) {
  const Value* value = in.find(section);
  if (value == nullptr) return;
  for (const Value::Field& field : value->fields) {
    if (std::ranges::find(allowed, field.name) == allowed.end()) refuse_store_key(section + "." + field.name, problems);
  }
}

void refuse_store_keys(const Reader& in, Problems& problems) {
  if (in.has("cluster")) refuse_store_key("cluster", problems);
  allow_only(in, "storage", {"rootDirectory", "cacheSize", "verifyEvery"}, problems);
  allow_only(in, "http", {"address", "port", "tls", "limits", "readTimeout", "writeTimeout", "shutdownTimeout"},
             problems);
  allow_only(in, "http.limits", {"connections", "connectionsPerClient"}, problems);
  allow_only(in, "log", {"level", "output"}, problems);
  allow_only(in, "extensions", {"metrics"}, problems);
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

}  // namespace

std::optional<CacheNode> read_cache_node(const Reader& in, Problems& problems) {
  const std::string role = in.text("role");
  if (role != "cache") {
    if (role != "store") problems.error("role", "must be store or cache, not \"" + role + "\"");
    if (in.has("cache")) problems.error("cache", R"(applies only to a cache node; add "role": "cache")");
    return std::nullopt;
  }
  refuse_store_keys(in, problems);
  const CacheNode node{.join = in.text("cache.join"),
                       .url = in.text("cache.url"),
                       .cacert = in.text("cache.cacert"),
                       .peer_name = in.text("cache.peerName"),
                       .discover_stores = in.flag("cache.discoverStores"),
                       .stop_delay = in.duration("cache.stopDelay")};
  check_cache_urls(node, in.has("http.tls"), problems);
  if (node.stop_delay < io::Duration::zero() || node.stop_delay > longest_cache_stop_delay) {
    problems.error("cache.stopDelay", "must be from 0s to 5m");
  }
  return node;
}

}  // namespace hansa::config
