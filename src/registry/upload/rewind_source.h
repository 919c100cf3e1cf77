// RewindSource buffers the start of a request body, so that the request can be retried on another node if only that
// part has been read.
//
// Thread safety: none. The wrapped source must outlive this object.
#pragma once

#include <algorithm>
#include <vector>

#include "base/io/byte_source.h"

namespace hansa::registry {

inline constexpr std::size_t rewind_limit = 64 * KiB;  // The maximum number of bytes to buffer.

class RewindSource final : public io::ByteSource {
 public:
  explicit RewindSource(io::ByteSource& inner) : inner_(inner) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (position_ < buffer_.size()) {
      const std::size_t count = std::min(out.size(), buffer_.size() - position_);
      std::copy_n(buffer_.begin() + static_cast<std::ptrdiff_t>(position_), count, out.begin());
      position_ += count;
      co_return count;
    }
    HANSA_CO_TRY(const std::size_t count, co_await inner_.read(out));
    if (!rewindable_ || buffer_.size() + count > rewind_limit) {
      rewindable_ = false;
      buffer_ = {};
      position_ = 0;
      co_return count;
    }
    buffer_.insert(buffer_.end(), out.begin(), out.begin() + static_cast<std::ptrdiff_t>(count));
    position_ = buffer_.size();
    co_return count;
  }

  // Makes the next read start at the beginning. Returns false if more than rewind_limit bytes have been read.
  bool rewind() {
    if (rewindable_) position_ = 0;
    return rewindable_;
  }

 private:
  io::ByteSource& inner_;
  std::vector<std::byte> buffer_;
  std::size_t position_ = 0;  // The read position in the buffer.
  bool rewindable_ = true;    // The buffer contains every byte read so far.
};

}  // namespace hansa::registry
