// UploadBuffers is a pool of receive buffers for upload bodies. Large buffers make fast pushes cheaper, but a stalled
// upload also occupies one. The pool therefore hands out small buffers while many large ones are in use.
//
// Thread safety: all methods may be called concurrently. The pool must outlive its buffers.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/memory_limit.h"
#include "base/mutex.h"

namespace hansa::registry {

inline constexpr std::size_t large_upload_buffer = 2 * 1024 * 1024;
inline constexpr std::size_t small_upload_buffer = 64 * 1024;
inline constexpr std::size_t max_large_buffers = 64;  // In use at the same time.
inline constexpr std::size_t max_free_buffers = 8;    // Free large buffers that are kept for reuse.

class UploadBuffers {
 public:
  // Returns its memory to the pool when it is destroyed.
  class Buffer {
   public:
    Buffer(UploadBuffers& owner, Memory memory, std::size_t size)
        : owner_(owner), memory_(std::move(memory)), size_(size) {}
    ~Buffer() {
      if (memory_ != nullptr && size_ == large_upload_buffer) owner_.give_back(std::move(memory_));
    }
    Buffer(Buffer&&) noexcept = default;

    Bytes bytes() const { return {memory_.get(), size_}; }

   private:
    UploadBuffers& owner_;
    Memory memory_;
    std::size_t size_;
  };

  Buffer take() {
    const MutexLock guard(mutex_);
    if (in_use_ >= cache_size_within_limit(max_large_buffers)) {
      return {*this, make_memory(small_upload_buffer), small_upload_buffer};
    }
    Memory memory;
    if (free_.empty()) {
      memory = make_memory(large_upload_buffer);
    } else {
      memory = std::move(free_.back());
      free_.pop_back();
    }
    ++in_use_;
    return {*this, std::move(memory), large_upload_buffer};
  }

 private:
  void give_back(Memory memory) {
    const MutexLock guard(mutex_);
    --in_use_;
    if (free_.size() < cache_size_within_limit(max_free_buffers)) free_.push_back(std::move(memory));
  }

  Mutex mutex_;
  std::size_t in_use_ HANSA_GUARDED_BY(mutex_) = 0;  // Counts only large buffers.
  std::vector<Memory> free_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::registry
