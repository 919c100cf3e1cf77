// `hansa backup`: everything of now in a new directory, made by the running server.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::server {

struct BackupArguments {
  CLI::App* command = nullptr;
  std::string directory;
  std::string config;
};

void add_backup_command(CLI::App& app, BackupArguments& arguments);
int run_backup_command(const BackupArguments& arguments);

}  // namespace hansa::server
