// `hansa restore` writes a generation of `hansa backup` into an empty registry of any kind. With an option it restores
// only the metadata, from a snapshot of etcd or from a checkpoint of the commit log.
#pragma once

#include <cstdint>
#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct RestoreArguments {
  CLI::App* command = nullptr;
  std::string source;
  std::string config;
  std::uint64_t generation = 0;  // 0 selects the newest.
  std::string credentials;       // "keep", "suspend" or empty.
  bool allow_missing = false;
  bool snapshot = false;       // `source` is a snapshot of etcd.
  bool log = false;            // `source` names a checkpoint of the commit log.
  bool discard_newer = false;  // The operator accepts the loss of acknowledged changes.
};

void add_restore_command(CLI::App& app, RestoreArguments& arguments);
int run_restore_command(const RestoreArguments& arguments);

}  // namespace hansa::cli
