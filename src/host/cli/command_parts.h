// Helpers shared by all commands: exit codes, error output, configuration loading, logging and passwords.
#pragma once

#include <memory>
#include <string>

#include "base/io/clock.h"
#include "base/result.h"
#include "host/cli/output.h"
#include "host/cli/values.h"
#include "host/config/config.h"
#include "host/server/log.h"

namespace hansa::cli {

inline constexpr int command_failed = 1;
inline constexpr int command_usage = 2;

// Prints the error with "hansa: " before each of its lines and returns command_failed.
int fail(const Error& error);

// Returns an empty string if the variable is not set.
std::string environment_value(const char* name);

// Returns the path that `file` names from the working directory, for a process that has another one.
std::string absolute_path(const std::string& file);

// Loads `file`. If `file` is empty, returns the built-in configuration with the default state directory. Fails
// for the file of a cache node.
Result<config::Config> load_or_default(const std::string& file);

// Returns the built-in configuration with `root` as its data directory.
config::Config built_in_at(const std::string& root);

// Opens the log for short-lived commands, which prints warnings and errors as text on standard error.
Result<std::unique_ptr<server::ServerLog>> quiet_log(io::Clock& clock);

// Reads a password from the terminal without showing it, or else one line of standard input. A password is never an
// argument, because every user of the machine can read those. Fails if it is empty or not UTF-8.
Result<std::string> read_password(const char* prompt);

}  // namespace hansa::cli
