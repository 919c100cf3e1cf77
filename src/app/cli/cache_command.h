// `hansa cache` asks the running server to create, list or revoke the credentials of cache nodes.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace hansa::cli {

struct CacheArguments {
  CLI::App* command = nullptr;
  std::string config;
  std::string site;
  std::vector<std::string> urls;
  std::string id;
  bool trust_clients = false;
  bool json = false;
};

void add_cache_command(CLI::App& app, CacheArguments& arguments);
int run_cache_command(const CacheArguments& arguments);

// Prints the cache nodes of a cluster status, if it has any.
void print_cache_nodes(const nlohmann::json& status);

}  // namespace hansa::cli
