// Store nodes and cache nodes compare the files with which they verify client certificates.
#pragma once

#include <cstddef>
#include <string>

#include "base/bytes.h"
#include "base/io/disk.h"
#include "extensions/cache/protocol.h"
#include "net/pki/files.h"

namespace hansa::server {

// Returns the fingerprint of the file in http.tls.cacert, or empty text if `path` is empty. Blocks.
inline Result<std::string> client_authority(io::Disk& disk, const std::string& path) {
  constexpr std::size_t max_authority_bytes = 16 * MiB;
  if (path.empty()) return std::string();
  HANSA_TRY(const std::string content, pki::read_file(disk, path, max_authority_bytes));
  return cache::authority_fingerprint(content);
}

}  // namespace hansa::server
