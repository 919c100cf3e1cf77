// What lies in a node's directory of blobs, whatever the node itself says.
#pragma once

#include <string>
#include <vector>

#include "sim/ports/disk.h"

namespace hansa::sim {

// The files of blobs with sha256 digests and those beside them, by name; each begins with the digest's hex digits.
inline std::vector<std::string> stored_files(SimDisk& disk) {
  const std::string root = "/data/blobs/sha256";
  std::vector<std::string> names;
  const auto directories = disk.list(root);
  if (!directories) return names;
  for (const auto& directory : *directories) {
    const auto files = disk.list(root + "/" + directory.name);
    if (!files) continue;
    for (const auto& file : *files) names.push_back(file.name);
  }
  return names;
}
inline constexpr std::size_t digits_of_stored = 64;

}  // namespace hansa::sim
