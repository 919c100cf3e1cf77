// `hansa export`: writes repositories as OCI image layouts.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace hansa::cli {

struct ExportArguments {
  CLI::App* command = nullptr;
  std::string directory;
  std::string config;
  std::vector<std::string> repositories;  // Glob patterns.
};

void add_export_command(CLI::App& app, ExportArguments& arguments);
int run_export_command(const ExportArguments& arguments);

}  // namespace hansa::cli
