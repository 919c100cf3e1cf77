// A sequential stream of bytes, such as a request body, a peer's response or a file being imported.
#pragma once

#include "base/bytes.h"
#include "base/io/task.h"
#include "base/result.h"

namespace hansa::io {

class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // Waits for at least one byte, reads up to out.size() bytes and returns the count, or 0 at the end of the stream.
  // Implementations read as much as is available without a long wait. Fails with disconnected, timeout, too_large or
  // cancelled.
  //
  // The caller must keep `out` valid until the task ends, and must not read again after an error or the end.
  virtual Task<Result<std::size_t>> read(Bytes out) = 0;
};

// Reads from memory that the caller owns. Used for tests and small bodies.
class MemorySource final : public ByteSource {
 public:
  explicit MemorySource(ConstBytes bytes) : rest_(bytes) {}
  Task<Result<std::size_t>> read(Bytes out) override;

 private:
  ConstBytes rest_;
};

}  // namespace hansa::io
