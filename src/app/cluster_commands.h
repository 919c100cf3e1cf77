// The `hansa cluster` commands and `hansa mirrors`. init and recover work directly on the local data directory.
// The other commands send a request to the server that runs on it.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace hansa::cli {

struct ClusterArguments {
  CLI::App* init = nullptr;
  CLI::App* status = nullptr;
  CLI::App* drain = nullptr;
  CLI::App* undrain = nullptr;
  CLI::App* forget = nullptr;
  CLI::App* may_stop = nullptr;
  CLI::App* check_update = nullptr;
  CLI::App* token = nullptr;
  CLI::App* clear_alarm = nullptr;
  CLI::App* recover = nullptr;
  CLI::App* checkpoint = nullptr;
  CLI::App* raise_format = nullptr;
  CLI::App* replicas = nullptr;
  CLI::App* mirrors = nullptr;
  std::vector<void (*)(const nlohmann::json&)> status_printers;  // See Commands.
  std::string config;
  std::string root;
  std::string member;
  std::string count;  // For replicas: a number or "all".
  bool json = false;
  bool discard_newer = false;  // For recover.
  std::string credentials;     // For recover: "keep", "suspend" or empty.
  bool discard_blobs = false;  // For forget.
  std::string format;          // For mirrors: "containerd" or "podman".
  std::string name;            // For mirrors: the registry name in image references.
  std::string client;          // For mirrors: the machine that will use the file.
};

// Adds "cluster" with its subcommands, and "mirrors". Returns the "cluster" command. `out` must outlive parsing.
CLI::App* add_cluster_commands(CLI::App& app, ClusterArguments& out);
// Runs the command that was parsed and returns the exit code.
int run_cluster_command(ClusterArguments arguments);

}  // namespace hansa::cli
