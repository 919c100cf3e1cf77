// The commands `hansa namespaces`, `hansa robots`, `hansa apply`, `hansa space` and `hansa can-i`.
#pragma once

#include <string>

#include "extensions/namespaces/answers.h"
#include "host/cli/commands.h"

namespace hansa::cli {

void add_namespaces_commands(Commands& commands);
void add_robots_command(Commands& commands);
void add_apply_command(Commands& commands);
void add_space_command(Commands& commands);

// Runs `hansa namespaces export`.
Result<void> export_namespaces(Call& call);

enum class SpaceAdvice : std::uint8_t { always, near_a_limit };  // When to say how space can be freed.
void print_space(const answers::Space& space, SpaceAdvice advice);

// An account of space as cells of a table.
struct SpaceCells {
  std::string images = "-";
  std::string untagged = "-";
  std::string history = "-";
  std::string unattached = "-";
};
SpaceCells space_cells(const answers::Space& space);

// Prints the name and the secret of a robot for `docker login`.
void print_robot_secret(const answers::Robot& robot);

}  // namespace hansa::cli
