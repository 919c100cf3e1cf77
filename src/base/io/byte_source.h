// A sequential stream of bytes, such as a request body, a peer's response or a file being imported.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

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
  // Returns how many bytes the sender has announced for the whole stream, or 0 if that is unknown. It is not verified.
  virtual std::uint64_t declared_size() const { return 0; }
};

// Reads from memory that the caller owns. Used for tests and small bodies.
class MemorySource final : public ByteSource {
 public:
  explicit MemorySource(ConstBytes bytes) : rest_(bytes) {}
  Task<Result<std::size_t>> read(Bytes out) override;

 private:
  ConstBytes rest_;
};

// Conversions between streams and bodies that are held in memory.

// A body that several attempts of a request can share without copying it.
using SharedBytes = std::shared_ptr<const std::string>;

inline SharedBytes share_bytes(std::string bytes) {
  return std::make_shared<const std::string>(std::move(bytes));
}

// Reads from memory that the source keeps alive.
class BufferedSource final : public ByteSource {
 public:
  explicit BufferedSource(SharedBytes bytes) : bytes_(std::move(bytes)), source_(as_bytes(*bytes_)) {}
  explicit BufferedSource(std::string bytes) : BufferedSource(share_bytes(std::move(bytes))) {}
  Task<Result<std::size_t>> read(Bytes out) override { return source_.read(out); }

 private:
  const SharedBytes bytes_;
  MemorySource source_;
};

// Reads `source` to its end. Fails with ErrorCode::too_large if it has more than `limit` bytes.
Task<Result<std::string>> read_to_end(std::shared_ptr<ByteSource> source, std::size_t limit);

}  // namespace hansa::io
