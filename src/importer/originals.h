// Originals: the image layouts in a root directory that its registry has taken in (import.h). They are further names of
// the same bytes, so what is deleted in the registry keeps its space for as long as they lie there.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/result.h"
#include "io/disk.h"

namespace hansa::server {

struct OriginalsRemoved {
  std::size_t layouts = 0;
  std::size_t files = 0;
  std::vector<std::string> left;  // what stays, and why
};

// Of the layouts that were taken in without a problem, as the file `imported` notes them, removes the blobs that the
// registry holds itself: the same files, or such whose bytes are hashed now. What it does not hold stays. conflict: a
// server runs on this directory. Blocks.
Result<OriginalsRemoved> remove_originals(io::Disk& disk, const std::string& root);

}  // namespace hansa::server
