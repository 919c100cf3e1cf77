#include "app/cli/prepare_process.h"

#include <algorithm>
#include <cstdlib>
#include <string_view>

#include "app/cli/command_parts.h"
#include "app/server/container.h"

namespace hansa::cli {
namespace {

// Overwrites join tokens in argv. Any local user can read a process's arguments, and a token admits a machine to the
// cluster.
void hide_tokens(std::span<char*> arguments) {
  for (char* const argument : arguments) {
    const std::string_view text = argument;
    const auto hash = text.find('#');
    if (text.find("hansa://") != std::string_view::npos && hash != std::string_view::npos) {
      std::ranges::fill(std::span(argument, text.size()).subspan(hash + 1), 'x');
    }
  }
}

}  // namespace

std::optional<int> prepare_process(std::span<char*> arguments) {
  hide_tokens(arguments);
  // Resolve the names of etcd like all others. gRPC's own resolver waits for DNS even if /etc/hosts has the name.
  ::setenv("GRPC_DNS_RESOLVER", "native", 0);
  const auto exit_code = server::act_as_init();
  if (!exit_code) return fail(exit_code.error());
  return *exit_code;
}

}  // namespace hansa::cli
