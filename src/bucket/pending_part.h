// PendingPart holds the bytes of an upload that have not been sent to the bucket: in memory if PartMemory allows it,
// and otherwise in a temporary file. The file has no name, so it disappears with this object or with the process.
// Private to this module. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>

#include "bucket/environment.h"
#include "bucket/part_memory.h"

namespace hansa::bucket {

class PendingPart {
 public:
  PendingPart(Environment& environment, PartMemory& memory) : environment_(environment), memory_(memory) {}

  std::uint64_t size() const { return buffer_ ? buffer_->size() : file_size_; }
  bool is_spilled() const { return file_ != nullptr; }

  // Returns the memory into which the next bytes can be received, which may be empty. Call advance() afterwards.
  Bytes space() { return buffer_ ? buffer_->space() : Bytes(); }
  void advance(std::size_t count) { buffer_->advance(count); }
  // Moves the content to a buffer of `capacity` bytes if one is available. REQUIRES: !is_spilled().
  bool try_grow(std::size_t capacity);
  // Appends to the buffer if `data` fits, and otherwise to the file. On failure the size is unchanged.
  io::Task<Result<void>> append(ConstBytes data);

  // Prepares for a pause of unknown length, by moving the content to the file if too much memory is idle. The content
  // stays in memory if that fails.
  io::Task<void> park();
  // Returns the content in memory. The caller must not keep a buffer that was loaded from the file while it waits for
  // a client. Fails with ErrorCode::corrupt if the content is lost.
  io::Task<Result<std::shared_ptr<PartBuffer>>> load();
  void clear();

 private:
  io::Task<Result<void>> spill(ConstBytes more);
  Result<void> spill_now(ConstBytes more);

  Environment& environment_;
  PartMemory& memory_;
  std::shared_ptr<PartBuffer> buffer_;  // At most one of buffer_ and file_ is set.
  ResourceBudget::Handle idle_;
  std::unique_ptr<io::File> file_;
  std::uint64_t file_size_ = 0;
  std::uint32_t file_sum_ = 0;  // CRC32C. The content may have been hashed before it was written to the file.
};

}  // namespace hansa::bucket
