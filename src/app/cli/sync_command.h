// `hansa sync` shows the state of the mirror, or asks the running server to sync now.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct SyncArguments {
  CLI::App* command = nullptr;
  CLI::App* run = nullptr;
  std::string config;
  std::string target;  // An upstream or a repository. Empty means all upstreams with periodic sync.
  bool json = false;
};

void add_sync_command(CLI::App& app, SyncArguments& arguments);
int run_sync_command(SyncArguments arguments);

}  // namespace hansa::cli
