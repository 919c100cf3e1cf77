// A request to bring one blob from an upstream into a local repository.
#pragma once

#include <cstdint>
#include <optional>

#include "extensions/mirror/context.h"

namespace hansa::mirror {

struct BlobRequest {
  Target target;
  oci::Digest digest;
  std::optional<std::uint64_t> size = std::nullopt;  // As a manifest declares it. Another size is rejected.
  bool separate = false;                             // Share a download only with requests that have the same Via.
};

}  // namespace hansa::mirror
