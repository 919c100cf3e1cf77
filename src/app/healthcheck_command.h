// `hansa healthcheck` requests a health endpoint once, for container images that have no other HTTP client. Its
// arguments are those of `zot healthcheck`.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct HealthcheckArguments {
  CLI::App* command = nullptr;
  std::string config;
  std::string url;  // Replaces `config`.
  std::string endpoint = "readyz";
  std::string timeout = "2s";
  bool skip_verify = false;
};

void add_healthcheck_command(CLI::App& app, HealthcheckArguments& arguments);
// Returns 0 if the response has a 2xx status. Does not follow redirects.
int run_healthcheck_command(const HealthcheckArguments& arguments);

}  // namespace hansa::cli
