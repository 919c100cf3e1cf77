// The space that open uploads use, and the hook with which a quota bounds it. All sizes are in bytes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/io/task.h"
#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "base/result.h"

namespace hansa::registry {

// The unfinished uploads on one node.
struct UploadBytes {
  // Includes the copies that other members relay to this node, and the files from before its start.
  std::uint64_t total = 0;
  // Only the sessions that this node owns, so the sum over all members counts each upload once. A session that has
  // moved here, or that dates from before the start, is listed from its next request on.
  std::map<std::string, std::uint64_t> by_repository;
};

struct UploadGrowth {
  const oci::RepositoryName& repository;
  std::uint64_t size = 0;  // What the upload has received or declared.
  // What the other open uploads on this node have received.
  std::uint64_t others_in_repository = 0;
  std::uint64_t others_in_namespace = 0;
  std::optional<oci::Digest> digest = std::nullopt;  // Known only in the last request.
};

class UploadHook {
 public:
  virtual ~UploadHook() = default;
  // Called on any executor, before a body with a declared length, every few MiB of any body, and at its end. An error
  // refuses the request, and ErrorCode::too_large also ends the upload.
  virtual io::Task<Result<void>> before_growth(UploadGrowth growth) = 0;
  // Returns true if content without a tag leaves too little of a quota for the pushes to this repository. It may be
  // called from any thread, and blocks for a short read.
  virtual Result<bool> is_quota_short(const oci::RepositoryName&) const { return false; }
};

}  // namespace hansa::registry
