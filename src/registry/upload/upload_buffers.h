// UploadBuffers: what the bodies of uploads are received into. Large ones make a fast push cheap, but an upload that
// stands still holds its one too: while many are lent, the next ones are small. All are fit for direct I/O.
//
// Thread-safe. Outlives what it lends.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/mutex.h"

namespace hansa::registry {

inline constexpr std::size_t large_upload_buffer = 1024 * 1024;
inline constexpr std::size_t small_upload_buffer = 64 * 1024;
inline constexpr std::size_t max_large_buffers = 128;  // lent at a time
inline constexpr std::size_t kept_buffers = 16;        // large ones, for the next uploads

class UploadBuffers {
  using Memory = AlignedMemory<direct_alignment>;

 public:
  class Lent {
   public:
    Lent(UploadBuffers& owner, Memory memory, std::size_t size)
        : owner_(owner), memory_(std::move(memory)), size_(size) {}
    ~Lent() {
      if (memory_ != nullptr && size_ == large_upload_buffer) owner_.give_back(std::move(memory_));
    }
    Lent(Lent&&) noexcept = default;

    Bytes bytes() const { return {memory_.get(), size_}; }

   private:
    UploadBuffers& owner_;
    Memory memory_;
    std::size_t size_;
  };

  Lent take() {
    const MutexLock guard(mutex_);
    if (lent_ == max_large_buffers) {
      return {*this, make_memory<direct_alignment>(small_upload_buffer), small_upload_buffer};
    }
    Memory memory;
    if (kept_.empty()) {
      memory = make_memory<direct_alignment>(large_upload_buffer);
    } else {
      memory = std::move(kept_.back());
      kept_.pop_back();
    }
    ++lent_;
    return {*this, std::move(memory), large_upload_buffer};
  }

 private:
  void give_back(Memory memory) {
    const MutexLock guard(mutex_);
    --lent_;
    if (kept_.size() < kept_buffers) kept_.push_back(std::move(memory));
  }

  Mutex mutex_;
  std::size_t lent_ = 0;  // large ones
  std::vector<Memory> kept_;
};

}  // namespace hansa::registry
