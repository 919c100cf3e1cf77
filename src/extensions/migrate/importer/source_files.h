// Reads single files of a source on a disk. Symbolic links, pipes and devices are rejected.
//
// Thread safety: the functions that return no task block.
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>

#include "base/io/byte_source.h"
#include "base/oci/digest.h"

namespace hansa::importer {

// A file that can be read any number of times, as a retry needs.
struct SourceFile {
  std::uint64_t size = 0;  // In bytes.
  std::function<std::shared_ptr<io::ByteSource>(std::uint64_t offset)> from = nullptr;
  // Fills the buffer from the offset on, except at the end, and blocks. Null for an object in a bucket.
  std::function<Result<std::size_t>(std::uint64_t offset, Bytes)> read_at = nullptr;
};

using SharedStream = std::shared_ptr<std::FILE>;
// Takes over the descriptor. If that is negative, fails with errno and `name`.
Result<SharedStream> own_descriptor(int descriptor, const char* mode, const std::string& name);
// Returns `size` bytes of `stream` from `start` on. Reading does not move the stream. `name` is for messages.
SourceFile part_of(SharedStream stream, std::uint64_t start, std::uint64_t size, std::string name);

// `mode` is O_RDONLY, or O_RDWR for a file to be linked, because the registry must own its files. Fails with
// ErrorCode::denied, not_found, or invalid if the file is not a regular one.
Result<SourceFile> open_source_file(const std::string& path, int mode);

// Returns `body`, or fails with ErrorCode::corrupt if it does not match the digest. `path` is for the message.
io::Task<Result<std::string>> verified_manifest(std::string body, oci::Digest digest, std::string path);

}  // namespace hansa::importer
