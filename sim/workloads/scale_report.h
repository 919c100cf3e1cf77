// hansa_sim --scale: compares a large simulated cluster with one of 10 nodes (scale_run.h).
#pragma once

#include <span>

namespace hansa::sim {

// Runs the command with the arguments that follow --scale. Prints a Markdown table, and then the limits that the large
// cluster exceeds. Returns the exit status: 1 if there are any, and 2 for invalid arguments.
int run_scale_command(std::span<char* const> arguments);

}  // namespace hansa::sim
