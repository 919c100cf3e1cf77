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

// Returns up to `limit` bytes from the start of a blob that has `size` bytes.
inline io::Task<Result<std::string>> read_blob_start(BlobPlane& plane, oci::RepositoryName repository,
                                                     oci::Digest digest, std::uint64_t size, std::size_t limit) {
  std::string bytes(std::min<std::uint64_t>(size, limit), '\0');
  if (bytes.empty()) co_return bytes;
  HANSA_CO_TRY(const auto reader, co_await plane.open_range({repository, digest, size, 0, bytes.size(), 0}));
  for (std::size_t done = 0; done < bytes.size();) {
    HANSA_CO_TRY(const std::size_t count,
                 co_await reader->read(done, std::as_writable_bytes(std::span(bytes)).subspan(done)));
    if (count == 0) co_return make_error(ErrorCode::corrupt, digest.text() + " is truncated");
    done += count;
  }
  co_return bytes;
}

}  // namespace hansa::registry
