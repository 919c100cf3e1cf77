// What the process does between parsing its arguments and running any command.
#pragma once

#include <optional>
#include <span>

namespace hansa::cli {

// Hides the secrets in `arguments`, which is argv, sets the environment of the libraries, and acts as init if this is
// process 1 (app/server/container.h). Returns nullopt if the caller must run the command, and otherwise the exit code.
// REQUIRES: no other thread has started.
std::optional<int> prepare_process(std::span<char*> arguments);

}  // namespace hansa::cli
