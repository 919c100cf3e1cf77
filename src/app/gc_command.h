// `hansa gc` asks the running server to run, preview or undo garbage collection.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct GcArguments {
  CLI::App* command = nullptr;
  std::string config;
  bool dry_run = false;
  bool undo = false;
  std::string repository;  // Limits an undo to one repository. Empty means all.
};

void add_gc_command(CLI::App& app, GcArguments& arguments);
int run_gc_command(const GcArguments& arguments);

}  // namespace hansa::cli
