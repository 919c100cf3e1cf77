// Reads a blob as a client would.
#pragma once

#include <string>

#include "base/io/task.h"
#include "registry/registry.h"

namespace hansa::sim {

inline io::Task<Result<std::string>> read_content(blob::BlobReader& reader) {
  std::string bytes(reader.size(), '\0');
  std::size_t at = 0;
  while (at < bytes.size()) {
    const Bytes rest = Bytes(reinterpret_cast<std::byte*>(bytes.data()), bytes.size()).subspan(at);
    HANSA_CO_TRY(const std::size_t got, co_await reader.read(at, rest));
    if (got == 0) break;
    at += got;
  }
  bytes.resize(at);
  co_return bytes;
}

// Returns the complete content. Must run on the member's executor, because the reader cannot outlive the member.
inline io::Task<Result<std::string>> read_blob(registry::Registry& registry, auth::Access credentials,
                                               oci::RepositoryName repository, oci::Digest digest) {
  HANSA_CO_TRY(const auto blob,
               co_await registry.get_blob(std::move(credentials), std::move(repository), std::move(digest)));
  co_return co_await read_content(*blob.reader);
}

}  // namespace hansa::sim
