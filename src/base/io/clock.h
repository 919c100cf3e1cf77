// The interface through which all code reads the time. Its methods are thread-safe and never fail. For timers, see
// Executor.
#pragma once

#include "base/io/time.h"

namespace hansa::io {

class Clock {
 public:
  virtual ~Clock() = default;
  virtual WallTime wall() const = 0;
  virtual MonotonicTime monotonic() const = 0;
  virtual BootTime boot() const = 0;
};

}  // namespace hansa::io
