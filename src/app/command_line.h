// The command line of `hansa`.
#pragma once

#include <vector>

namespace hansa::server {
struct ExtensionType;
}

namespace hansa::cli {

// Runs one command and returns the exit code: 0 for success, 1 for failure, 2 for a usage error.
int run_command_line(int argc, char** argv, std::vector<const server::ExtensionType*> extensions);

}  // namespace hansa::cli
