// `hansa auth` asks the running server to list or revoke sessions and API keys, or to rotate its signing key.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct AuthArguments {
  CLI::App* command = nullptr;
  std::string config;
  std::string user;
  std::string session;
  std::string key;
  bool json = false;
  bool revoke_old = false;
};

void add_auth_command(CLI::App& app, AuthArguments& arguments);
int run_auth_command(const AuthArguments& arguments);

}  // namespace hansa::cli
