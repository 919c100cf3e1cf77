// `hansa cache` asks the running server to create, list or revoke the credentials of cache nodes.
#include <cstdint>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "base/version.h"
#include "extensions/cache/join_url.h"
#include "extensions/cache/setup/cache_application.h"
#include "extensions/cache/setup/commands.h"
#include "extensions/cache/setup/config.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

struct CacheArguments : VerbArguments {
  std::string site;
  std::vector<std::string> urls;
  std::string id;
  bool trust_clients = false;
};

constexpr const char* cache_help =
    R"(Run these commands on any store node. Cache nodes with credentials for the same site share one cache.
`hansa cluster status` lists the cache nodes that are running.

Examples:
  hansa cache create --site berlin config.json   Print a join URL
  hansa serve --join URL                         On each cache node
  hansa cache list config.json
  hansa cache revoke --id 3f9c0a51d2e7 config.json)";

Result<void> run_cache_verb(const config::Config& config, const std::string& verb, const CacheArguments& arguments) {
  const nlohmann::json request = {{"verb", verb},
                                  {"site", arguments.site},
                                  {"trusted", arguments.trust_clients},
                                  {"urls", arguments.urls},
                                  {"id", arguments.id}};
  HANSA_TRY(nlohmann::json answer, ask_in_json(server::node_directory(config), "cache", request));
  if (arguments.json) {
    std::puts(answer.dump().c_str());
  } else if (verb == "list") {
    print_table(answer["credentials"], {{"ID", "id"},
                                        {"SITE", "site"},
                                        {"TRUSTS CLIENTS", "trusted"},
                                        {"SUSPENDED", "suspended"},
                                        {"CREATED", "createdAt"}});
  } else if (verb == "enable") {
    std::printf("enabled %s\n", answer.value("id", "").c_str());
  } else if (verb == "revoke") {
    std::printf("revoked %s; its cache nodes serve no further request\n", answer.value("id", "").c_str());
  } else {
    std::puts(answer.value("join", "").c_str());
    std::fflush(stdout);  // Keeps the URL first if both streams go to one pipe.
    std::fprintf(stderr,
                 "Created the credential %s. Keep the URL secret; it cannot be shown again.\nStart any number of cache "
                 "nodes with: hansa serve --join URL\n",
                 answer.value("id", "").c_str());
  }
  return {};
}

void define_cache_command(CLI::App& app, CacheArguments& arguments) {
  arguments.command = app.add_subcommand("cache", "Create, list or revoke the credentials of cache nodes");
  arguments.command->footer(cache_help)->require_subcommand(1);
  CLI::App* const create = arguments.add_json_verb("create", "Create a credential and print its join URL");
  create->add_option("--site", arguments.site, "Name of the site whose nodes share one cache")->required();
  create
      ->add_option(
          "--url", arguments.urls,
          "URL at which the site reaches the registry; may be repeated (default: http.externalUrl, or members)")
      ->allow_extra_args(false);
  create->add_flag("--trust-clients", arguments.trust_clients,
                   "Let the nodes vouch for the certificates and addresses of their clients");
  arguments.add_json_verb("list", "List the credentials");
  for (CLI::App* change : {arguments.add_json_verb("revoke", "Revoke a credential"),
                           arguments.add_json_verb("enable", "Enable a credential that a restore suspended")}) {
    change->add_option("--id", arguments.id, "Its id, as `hansa cache list` shows it")->required();
  }
}

void print_cache_nodes(const nlohmann::json& status) {
  nlohmann::json nodes = status.value("cache_nodes", nlohmann::json::array());
  if (nodes.empty()) return;
  for (nlohmann::json& node : nodes) {
    node["used"] = format_size(node.value("cache_bytes", std::uint64_t{0})) + " of " +
                   format_size(node.value("cache_limit", std::uint64_t{0}));
  }
  std::printf("\n");
  print_table(nodes, {{"CACHE NODE", "url"},
                      {"SITE", "site"},
                      {"CACHED", "used"},
                      {"HITS", "hits"},
                      {"MISSES", "misses"},
                      {"CREDENTIAL", "credential"},
                      {"VERSION", "version"}});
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
  commands.add_verbs(define_cache_command, run_cache_verb);
  commands.before_serving.emplace_back(serve_as_cache_node);
  commands.status_printers.push_back(print_cache_nodes);
}

}  // namespace hansa::cli
