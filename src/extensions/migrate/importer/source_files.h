// Reads and imports single files of a source on a disk. Symbolic links, pipes and devices are rejected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "registry/registry.h"

namespace hansa::importer {

// Fails with ErrorCode::too_large if the file has more than `limit` bytes.
io::Task<Result<std::string>> read_source_file(std::string path, std::size_t limit);

enum class Transfer : std::uint8_t {
  link,  // As a hard link.
  copy,
  link_or_copy,  // As a copy if the file is on another file system.
};

// Verifies the file and adds it to the repository.
io::Task<Result<void>> import_source_file(registry::Registry& registry, oci::RepositoryName repository,
                                          oci::Digest digest, std::string path, Transfer transfer);

// Returns `body`, or fails with ErrorCode::corrupt if it does not match the digest. `path` is for the message.
io::Task<Result<std::string>> verified_manifest(std::string body, oci::Digest digest, std::string path);

}  // namespace hansa::importer
