// How the long operations of this module report their progress.
#pragma once

#include <cstdint>
#include <string>

namespace hansa::backup {

// The calls arrive on the executor of the operation.
class ProgressMeter {
 public:
  virtual ~ProgressMeter() = default;
  // Begins a step such as "copying". `bytes` is 0 if its size is unknown.
  virtual void begin(std::string step, std::uint64_t bytes) = 0;
  virtual void advance(std::uint64_t bytes) = 0;
};

}  // namespace hansa::backup
