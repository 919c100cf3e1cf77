// BufferPool recycles the input buffers of the connections on one event loop. A connection holds a buffer only while it
// receives data, so idle connections use none. Not thread-safe.
#pragma once

#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/memory.h"

namespace hansa::http {

inline constexpr std::size_t input_buffer_bytes = 8 * 1024;
inline constexpr std::size_t max_pooled_buffers = 64;
inline constexpr std::size_t scratch_bytes = 64 * 1024;

using Buffer = Memory;

class BufferPool {
 public:
  // Returns a buffer of input_buffer_bytes.
  Buffer acquire() {
    if (free_.empty()) return make_memory(input_buffer_bytes);
    Buffer buffer = std::move(free_.back());
    free_.pop_back();
    return buffer;
  }

  // Takes back a buffer from acquire(), or frees it if the pool is full.
  void release(Buffer buffer) {
    if (free_.size() < max_pooled_buffers) free_.push_back(std::move(buffer));
  }

  // Returns a buffer of scratch_bytes that all connections share. Its contents are lost at the next co_await.
  Bytes scratch() {
    if (scratch_ == nullptr) scratch_ = make_memory(scratch_bytes);
    return {scratch_.get(), scratch_bytes};
  }

 private:
  std::vector<Buffer> free_;
  Buffer scratch_;
};

}  // namespace hansa::http
