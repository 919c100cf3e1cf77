// A blob's bytes, as a client reads them.
#pragma once

#include <string>

#include "io/task.h"
#include "registry/registry.h"

namespace hansa::sim {

// The whole of it. On the member's executor, for its reader ends with it.
inline io::Task<Result<std::string>> read_blob(registry::Registry& registry, auth::Access who,
                                               oci::RepositoryName repository, oci::Digest digest) {
  HANSA_CO_TRY(const auto blob, co_await registry.get_blob(std::move(who), std::move(repository), std::move(digest)));
  std::string bytes(blob.reader->size(), '\0');
  std::size_t at = 0;
  while (at < bytes.size()) {
    const Bytes rest = Bytes(reinterpret_cast<std::byte*>(bytes.data()), bytes.size()).subspan(at);
    HANSA_CO_TRY(const std::size_t got, co_await blob.reader->read(at, rest));
    if (got == 0) break;
    at += got;
  }
  bytes.resize(at);
  co_return bytes;
}

}  // namespace hansa::sim
