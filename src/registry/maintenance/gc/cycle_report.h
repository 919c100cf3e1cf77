// The outcome of one garbage collection cycle on this node, for operators.
#pragma once

#include <string>

#include "base/io/clock.h"

namespace hansa::maintenance {

struct CycleReport {
  io::WallTime started;
  io::WallTime finished;
  std::string error;  // Empty if the cycle succeeded.
};

}  // namespace hansa::maintenance
