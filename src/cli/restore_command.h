// `hansa restore` writes a generation of `hansa backup` into an empty registry of any kind.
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
  bool allow_missing = false;
};

void add_restore_command(CLI::App& app, RestoreArguments& arguments);
int run_restore_command(const RestoreArguments& arguments);

}  // namespace hansa::cli
