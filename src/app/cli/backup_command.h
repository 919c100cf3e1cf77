// `hansa backup` adds a generation to a directory or a bucket, and lists, verifies and prunes the generations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct BackupArguments {
  CLI::App* command = nullptr;
  std::string destination;
  std::string config;
  std::size_t keep = 0;          // 0 keeps all generations.
  std::uint64_t generation = 0;  // 0 selects the newest.
  bool list = false;
  bool verify = false;
  bool prune = false;
  bool snapshot = false;  // `destination` is the file for a snapshot of etcd.
};

void add_backup_command(CLI::App& app, BackupArguments& arguments);
int run_backup_command(const BackupArguments& arguments);

}  // namespace hansa::cli
