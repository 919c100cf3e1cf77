// The size that a restore from the history leaves, once it is complete and what it has replaced is collected.
#pragma once

#include <cstdint>

namespace hansa::registry {

// A quota that this fits refuses no step of the restore, although the replaced images still count meanwhile.
struct EndBytes {
  std::uint64_t of_namespace = 0;
  std::uint64_t of_repository = 0;
};

}  // namespace hansa::registry
