// Reads small blobs into memory, for features that look into content. It checks no permission.
#pragma once

#include <cstddef>
#include <span>
#include <string>

#include "registry/plane/blob_plane.h"

namespace hansa::registry {

// Returns the content of a blob or manifest. Fails with ErrorCode::too_large above `limit` bytes.
inline io::Task<Result<std::string>> read_whole_blob(BlobPlane& plane, oci::RepositoryName repository,
                                                     oci::Digest digest, std::size_t limit) {
  HANSA_CO_TRY(const auto reader, co_await plane.open(repository, digest));
  if (reader->size() > limit) co_return make_error(ErrorCode::too_large, digest.text() + " is too large");
  std::string bytes(reader->size(), '\0');
  HANSA_CO_TRY(const std::size_t count, co_await reader->read(0, std::as_writable_bytes(std::span(bytes))));
  if (count < bytes.size()) co_return make_error(ErrorCode::corrupt, digest.text() + " is truncated");
  co_return bytes;
}

}  // namespace hansa::registry
