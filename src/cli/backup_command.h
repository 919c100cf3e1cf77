// `hansa backup` asks the running server to write a point-in-time backup to a new directory.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct BackupArguments {
  CLI::App* command = nullptr;
  std::string directory;
  std::string config;
};

void add_backup_command(CLI::App& app, BackupArguments& arguments);
int run_backup_command(const BackupArguments& arguments);

}  // namespace hansa::cli
