// `hansa trust` asks the running server to list, add or remove the keys and certificates that verify signatures.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct TrustArguments {
  CLI::App* command = nullptr;
  std::string config;
  std::string cosign_file;
  std::string notation_file;
  std::string store;
  std::string name;
  std::string id;
  bool json = false;
};

void add_trust_command(CLI::App& app, TrustArguments& arguments);
int run_trust_command(const TrustArguments& arguments);

}  // namespace hansa::cli
