// The sizes in bytes that a namespace and a repository will have once a restore from the history of tags is complete
// and the images that it replaces are collected. A quota is not checked during the restore if the final size fits it.
// For example, a 6 GiB image may replace another under a quota of 10 GiB, although both count for a while.
#pragma once

#include <cstdint>

namespace hansa::registry {

struct EndBytes {
  std::uint64_t of_namespace = 0;
  std::uint64_t of_repository = 0;
};

}  // namespace hansa::registry
