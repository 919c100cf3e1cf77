// Helpers shared by all commands: exit codes, error output, configuration loading, logging, JSON answers and numbers.
#pragma once

#include <cstdint>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/result.h"
#include "host/config/config.h"
#include "host/server/log.h"

namespace hansa::cli {

inline constexpr int command_failed = 1;
inline constexpr int command_usage = 2;

// Prints the error with "hansa: " before each of its lines and returns command_failed.
int fail(const Error& error);

// Prints one note per line, or the error. Returns the exit code.
int print_notes(const Result<std::vector<std::string>>& notes);

// Returns the path that `file` names from the working directory, for a process that has another one.
std::string absolute_path(const std::string& file);

// Loads `file`. If `file` is empty, returns the built-in configuration with the default state directory. Fails
// for the file of a cache node.
Result<config::Config> load_or_default(const std::string& file);

// Returns the built-in configuration with `root` as its data directory.
config::Config built_in_at(const std::string& root);

// Opens the log for short-lived commands, which prints warnings and errors as text on standard output.
Result<std::unique_ptr<server::ServerLog>> quiet_log(io::Clock& clock);

// What the commands share that exchange JSON with the running server.

// Sends `request` to the admin socket in `root`, after the word `command`. The answer is an object.
Result<nlohmann::json> ask_in_json(const std::string& root, const std::string& command, const nlohmann::json& request);

using Columns = std::vector<std::pair<const char*, const char*>>;  // The heading and the JSON field of each.
// Prints a list of objects.
void print_table(const nlohmann::json& items, const Columns& columns);

// Formats numbers for the output of commands.
// Returns text such as "512 B" or "1.2 GiB".
std::string format_size(std::uint64_t bytes);
// Returns the number and the noun that fits it.
std::string format_count(std::uint64_t count, const char* one, const char* several);

}  // namespace hansa::cli
