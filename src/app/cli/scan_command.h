// `hansa scan` shows the state of the vulnerability scanner, repeats failed scans, or updates the databases.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct ScanArguments {
  CLI::App* command = nullptr;
  std::string config;
  bool json = false;
};

void add_scan_command(CLI::App& app, ScanArguments& arguments);
int run_scan_command(const ScanArguments& arguments);

}  // namespace hansa::cli
