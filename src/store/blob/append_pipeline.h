// Appends a stream to a staged blob, and receives the next bytes while the previous ones are hashed and written
// (ADR 48). The buffer is a ring of two pieces, so no other memory is needed, and a slow disk slows the sender.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "base/io/byte_source.h"
#include "store/blob/store.h"

namespace hansa::blob {

struct PipelineOptions {
  // The number of bytes at the start of the buffer that the caller has already read from the stream.
  std::size_t received = 0;
  // If true, bytes are appended only when half of the buffer is full or the stream ends, which saves system calls.
  // Otherwise they are appended as soon as the previous append has ended.
  bool whole_pieces = false;
  // Optional. Receives the bytes of each append in order, with the new size of the blob. The next append waits for it.
  std::function<io::Task<void>(ConstBytes, std::uint64_t)> on_appended = nullptr;
};

// Appends `body` up to its end. The size of `buffer` must be even and not zero. If a read fails, the bytes that arrived
// before are appended and the read's error is returned. If an append fails, the blob keeps the earlier appends, later
// bytes are dropped, and the append's error is returned once the current read has ended.
//
// Reads of `body` overlap with appends, so `body` must not use `staged`.
io::Task<Result<void>> append_pipelined(io::ByteSource& body, StagedBlob& staged, Bytes buffer,
                                        PipelineOptions options = {});

}  // namespace hansa::blob
