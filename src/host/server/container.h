// What Hansa does differently in a container (ADR 44).
#pragma once

#include <optional>

#include "base/result.h"

namespace hansa::server {

// Returns whether the environment variable HANSA_CONTAINER is 1. The container ends with this process, so no program
// that it has started can outlive it.
bool runs_in_container();

// Does nothing and returns nullopt, unless this is process 1. The kernel gives that process all orphans and ignores the
// signals that it does not handle, so it forks:
// - The child returns nullopt and runs the command, with HANSA_CONTAINER set.
// - The parent forwards signals to the child and reaps all processes. When the child has ended, it returns its exit
//   code, or 128 plus the number of the signal that killed it.
// REQUIRES: no other thread has started.
Result<std::optional<int>> act_as_init();

}  // namespace hansa::server
