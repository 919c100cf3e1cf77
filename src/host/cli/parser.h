// Finds the command that a command line names, and writes its help. Only this part uses CLI11, whose templates take
// seconds to compile.
#pragma once

#include <string>

#include "host/cli/commands.h"

namespace hansa::cli {

struct Invocation {
  const Command* command = nullptr;  // Points into the program's command.
  std::string path;                  // Such as "hansa cluster status".
  Call::Values values = {};          // Call::run() checks them.
  bool wants_help = false;
};

// `program` has all commands as its verbs. Every failure is a usage error. Unless the user wants help, the command of
// the result has a handler.
Result<Invocation> parse_command_line(const Command& program, int argc, const char* const* argv);

// Returns the text of --help. packaging/commands.py reads it for the manual, the completions and the reference.
std::string help_text(const Command& command, const std::string& path);

}  // namespace hansa::cli
