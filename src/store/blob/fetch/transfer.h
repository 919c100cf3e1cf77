// Helpers for copying a blob from a remote origin into a staged file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "store/blob/store.h"

namespace hansa::blob {

inline constexpr std::size_t transfer_buffer_size = 256 * 1024;  // bytes

// Returns true if the local store is full or has failed.
inline bool is_store_error(ErrorCode code) {
  return code == ErrorCode::out_of_space || code == ErrorCode::io;
}
// Returns true for errors of this node or its disk, which another attempt at the origin cannot remedy.
bool is_local_error(ErrorCode code);
// Converts a disk error of the origin to ErrorCode::unavailable, so that it is not mistaken for a local one.
Error as_origin_error(const Error& error);

struct AppendOptions {
  io::Duration stall_timeout;
  // The memory of the transfer, in bytes. One half is hashed and written while the other is received, so a fast
  // transfer wakes a thread of the pool once for each half.
  std::size_t buffer_size = transfer_buffer_size;
  std::function<void(std::uint64_t)> on_progress = nullptr;  // Gets the staged size after each write.
};

// Appends `body`, which may be null, to `staged` and expects a total of `size` bytes. The bytes that arrived before a
// failure of `body` are appended. Fails with:
//   ErrorCode::timeout        if no byte arrives for the stall timeout
//   ErrorCode::disconnected   if the body is too short
//   ErrorCode::invalid        if the body is too long
io::Task<Result<void>> append_all(std::shared_ptr<io::ByteSource> body, std::shared_ptr<StagedBlob> staged,
                                  std::uint64_t size, AppendOptions options);

}  // namespace hansa::blob
