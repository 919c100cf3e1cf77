#include "cli/backup_command.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <filesystem>

#include "cli/command_parts.h"
#include "admin/admin_socket.h"

namespace hansa::server {

void add_backup_command(CLI::App& app, BackupArguments& arguments) {
  auto* command = app.add_subcommand("backup", "everything of now in a new directory; asks the running server");
  command->add_option("FOLDER", arguments.directory, "on the file system of the data, whose bytes are linked")->required();
  command->add_option("CONFIG", arguments.config, "configuration file of the registry");
  arguments.command = command;
}

int run_backup_command(const BackupArguments& arguments) {
  const auto config = load_or_default(arguments.config);
  if (!config) return fail(config.error());
  std::string directory = std::filesystem::absolute(arguments.directory).lexically_normal().string();
  while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  const auto answer = ask_for_answer(config->storage.root, "backup " + directory);
  if (answer) {
    std::printf("%s\n", answer->c_str());
    return 0;
  }
  Error error = answer.error();
  if (error.code == ErrorCode::not_found) error.message += ". While none runs, copy the data directory itself";
  return fail(error);
}

}  // namespace hansa::server
