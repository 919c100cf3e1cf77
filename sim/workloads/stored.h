// Inspects a node's blob directory directly, without relying on the node.
#pragma once

#include <string>
#include <vector>

#include "sim/ports/disk.h"

namespace hansa::sim {

// Returns the names of all sha256 blob files and their sidecars. Each name starts with the digest's hex digits.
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
inline constexpr std::size_t sha256_hex_digits = 64;

}  // namespace hansa::sim
