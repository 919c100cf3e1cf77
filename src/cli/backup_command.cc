#include "cli/backup_command.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <filesystem>

#include "admin/admin_socket.h"
#include "cli/command_parts.h"
#include "cli/help.h"
#include "server/data_directory.h"

namespace hansa::cli {

void add_backup_command(CLI::App& app, BackupArguments& arguments) {
  auto* command = app.add_subcommand("backup", "Back up a running single-node registry to a new directory");
  command->footer(backup_help);
  command->add_option("DIRECTORY", arguments.directory, "New directory on the same file system as the data directory")
      ->required();
  command->add_option("CONFIG", arguments.config, "Configuration file of the running server");
  arguments.command = command;
}

int run_backup_command(const BackupArguments& arguments) {
  const auto config = load_or_default(arguments.config);
  if (!config) return fail(config.error());
  std::string directory = std::filesystem::absolute(arguments.directory).lexically_normal().string();
  while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  const auto answer = admin::request_answer(server::node_directory(*config), "backup " + directory);
  if (answer) {
    std::printf("%s\n", answer->c_str());
    return 0;
  }
  Error error = answer.error();
  if (error.code == ErrorCode::not_found) {
    error.message += config->storage.bucket ? ". To back up this registry, copy its bucket"
                                            : ". To back up a stopped registry, copy its data directory";
  }
  return fail(error);
}

}  // namespace hansa::cli
