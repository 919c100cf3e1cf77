// `hansa cache` creates, lists or revokes the credentials of cache nodes.
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/version.h"
#include "extensions/cache/join_url.h"
#include "extensions/cache/setup/cache_application.h"
#include "extensions/cache/setup/commands.h"
#include "extensions/cache/setup/config.h"
#include "extensions/cache/setup/operations.h"

namespace hansa::cli {
namespace {

constexpr const char* cache_help =
    R"(Any store node acts for all. Cache nodes with credentials for the same site share one cache.
`hansa cluster status` lists the cache nodes that are running. See docs/how-to/run-cache-nodes.md.

Examples:
  hansa cache create --site berlin config.json   Print a join URL
  hansa serve --join URL                         On each cache node
  hansa cache list
  hansa cache revoke --id 3f9c0a51d2e7)";

Result<void> create_cache_join_url(Call& call) {
  return call.perform(operations::create_cache_credential, [](const answers::CacheCredential& answer) {
    print_line(answer.join);
    print_note("Created the credential " + answer.id + ". Keep the URL secret; it cannot be shown again.");
    print_note("Start any number of cache nodes with: hansa serve --join URL");
  });
}

Result<void> list_cache_credentials(Call& call) {
  const Columns columns = {{"ID", &answers::CacheCredential::id},
                           {"SITE", &answers::CacheCredential::site},
                           {"TRUSTS CLIENTS", &answers::CacheCredential::trusted},
                           {"SUSPENDED", &answers::CacheCredential::suspended},
                           {"CREATED", &answers::CacheCredential::created_at}};
  return call.list(request_for(operations::list_cache_credentials), &answers::CacheCredentialList::credentials,
                   columns);
}

Result<void> revoke_cache_credential(Call& call) {
  return call.perform(operations::revoke_cache_credential,
                      "revoked " + call.text("--id") + "; its cache nodes serve no further request");
}

void print_cache_sites(const std::vector<answers::CacheNode>& nodes) {
  struct Totals {
    std::size_t nodes = 0;
    std::uint64_t store_bytes = 0;
    std::uint64_t peer_bytes = 0;
  };
  std::map<std::string, Totals> sites;
  for (const answers::CacheNode& node : nodes) {
    Totals& site = sites[node.site];
    ++site.nodes;
    site.store_bytes += node.store_bytes;
    site.peer_bytes += node.peer_bytes;
  }
  Rows rows{{"SITE", "CACHE NODES", "FROM THE REGISTRY", "FROM ITS OWN NODES"}};
  for (const auto& [name, site] : sites) {
    rows.push_back({name, std::to_string(site.nodes), format_size(site.store_bytes), format_size(site.peer_bytes)});
  }
  print_line();
  print_line(format_rows(rows));
}

void print_small_caches(const std::vector<answers::CacheNode>& nodes) {
  bool any = false;
  for (const answers::CacheNode& node : nodes) {
    if (node.unstored_size == 0) continue;
    if (!std::exchange(any, true)) print_line();
    print_line("The cache of " + node.url + " is too small: it could not store a blob of " +
               format_size(node.unstored_size) + ".");
  }
  if (any)
    print_line(
        "Raise storage.cacheSize, free space on the disk, or lower cache.minFreeSpace. Until then, such blobs are "
        "downloaded again.");
}

void print_cache_nodes(const answers::ClusterStatus& status) {
  if (!status.cache_nodes || status.cache_nodes->empty()) return;
  print_cache_sites(*status.cache_nodes);
  Rows rows{{"CACHE NODE", "SITE", "CACHED", "HITS", "MISSES", "CREDENTIAL", "VERSION"}};
  for (const answers::CacheNode& node : *status.cache_nodes) {
    rows.push_back({node.url, node.site, format_size(node.cache_bytes) + " of " + format_size(node.cache_limit),
                    std::to_string(node.hits), std::to_string(node.misses), node.credential, node.version});
  }
  print_line();
  print_line(format_rows(rows));
  print_small_caches(*status.cache_nodes);
}

void print_missing_cache_nodes(const answers::ClusterStatus& status) {
  if (status.missing_cache_nodes.empty()) return;
  Rows rows{{"MISSING CACHE NODE", "SITE", "LAST REPORT"}};
  for (const answers::MissingCacheNode& node : status.missing_cache_nodes) {
    rows.push_back({node.url, node.site, std::to_string(node.silent_seconds) + " s ago"});
  }
  print_line();
  print_line(format_rows(rows));
  print_line(
      "These nodes did not announce a stop. One that still runs cannot reach the registry, and its log says why.");
}

int serve_cache(const config::Config& config, io::Clock& clock, server::ServerLog& log) {
  server::CacheApplication application(config, clock, log);
  if (const auto started = application.start(); !started) return fail(started.error());
  log.info("serving", {{"version", program_version},
                       {"role", "cache"},
                       {"address", config.http.address},
                       {"port", static_cast<int>(application.port())},
                       {"tls", config.http.tls.has_value()},
                       {"root", config.storage.root}});
  application.run();
  return 0;
}

// The join URL of a cache node needs no file. Fails with ErrorCode::invalid if the URL does not fit the role in the
// file.
Result<void> serve_as_cache_node(ServePlan& plan) {
  config::Config& config = plan.config;
  if (!config.cache_node && !cache::is_join_url(plan.join)) return {};
  if (!plan.description.empty())
    return make_error(ErrorCode::invalid, "a cache node has no --mirror; its store nodes may");
  if (plan.file.empty()) {
    config.cache_node = true;
    config.storage.root += "-cache";
    config.http.address = "0.0.0.0";  // It is of use only to other machines, and the store nodes decide about access.
  }
  if (!config.cache_node) {
    return make_error(ErrorCode::invalid, Subject::config,
                      plan.file + R"(: the join URL is for a cache node, but this file lacks "role": "cache")");
  }
  config::CacheNode node = config.extensions.get<config::CacheNode>();
  if (!plan.join.empty()) node.join = plan.join;
  if (node.join.empty()) {
    return make_error(ErrorCode::invalid, Subject::config,
                      plan.file + ": a cache node needs cache.join or --join; hansa cache create prints the URL");
  }
  config.extensions.set(std::move(node));
  plan.run = std::bind_front(serve_cache, std::cref(config));
  return {};
}

}  // namespace

void add_cache_command(Commands& commands) {
  Command& command = commands.add(Topic::replication, "cache", "Manage the credentials of cache nodes");
  command.details(cache_help);
  command.verb("create", "Create a credential and print its join URL")
      .with({text_option("--site", "NAME", "Name of the site whose nodes share one cache")
                 .field(&requests::NewCacheCredential::site)
                 .required(),
             text_option("--url", "URL", "Where the site reaches the registry (default: http.externalUrl, or members)")
                 .field(&requests::NewCacheCredential::urls)
                 .repeated(),
             flag("--trust-clients", "Trust the nodes to report clients' certificates and addresses")
                 .field(&requests::NewCacheCredential::trusted)})
      .local("the join URL is a secret", create_cache_join_url);
  command.verb("list", "List the credentials").anywhere(list_cache_credentials);
  command.verb("revoke", "Revoke a credential")
      .with({text_option("--id", "ID", "Its id, as `hansa cache list` shows it")
                 .field(&requests::OneCacheCredential::id)
                 .required()})
      .anywhere(revoke_cache_credential);
  commands.before_serving.emplace_back(serve_as_cache_node);
  commands.status_printers.push_back(print_cache_nodes);
  commands.status_printers.push_back(print_missing_cache_nodes);
}

}  // namespace hansa::cli
