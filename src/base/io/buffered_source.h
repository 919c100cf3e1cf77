// Conversions between streams and bodies that are held in memory.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "base/io/byte_source.h"

namespace hansa::io {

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
