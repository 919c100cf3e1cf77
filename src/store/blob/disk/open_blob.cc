#include "store/blob/disk/open_blob.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/mutant.h"
#include "store/blob/crc32c.h"

namespace hansa::blob::disk {
namespace {

// Uses boot time, which includes suspension, so that a machine that slept for a week verifies again.
std::uint32_t second_of(io::BootTime now) {
  return static_cast<std::uint32_t>(std::chrono::duration_cast<std::chrono::seconds>(now.since_boot).count()) + 1;
}

}  // namespace

OpenBlob::OpenBlob(oci::Digest digest, std::unique_ptr<io::File> file, std::uint64_t size, ChunkSums sums)
    : digest_(digest),
      file_(std::move(file)),
      size_(size),
      sums_(std::move(sums)),
      checked_(std::make_unique<std::atomic<std::uint32_t>[]>(sums_.size())) {}

OpenBlob::Chunks OpenBlob::chunks_of(std::uint64_t offset, std::uint64_t length) const {
  if (length == 0 || offset >= size_) return {};
  const std::uint64_t last = offset + std::min(length, size_ - offset) - 1;
  return {.first = offset / chunk_size, .end = last / chunk_size + 1};
}

std::size_t OpenBlob::length_of(std::size_t chunk) const {
  return std::min<std::uint64_t>(chunk_size, size_ - chunk * chunk_size);
}

bool OpenBlob::fresh(std::size_t chunk, std::uint32_t now, io::Duration every) const {
  const std::uint32_t at = checked_[chunk].load(std::memory_order_relaxed);
  return at != 0 && std::chrono::seconds(now - at) < every;
}

Error OpenBlob::damage() const {
  return make_error(ErrorCode::corrupt, Subject::blob,
                    "the stored bytes of " + digest_.text() + " are damaged; push the blob again to repair it");
}

Result<void> OpenBlob::check(std::size_t chunk, Bytes buffer, std::uint32_t now) {
  const Bytes bytes = buffer.first(length_of(chunk));
  HANSA_TRY(const auto got, file_->read(chunk * chunk_size, bytes));
  if (got != bytes.size() || crc32c(bytes) != sums_[chunk]) return damage();
  checked_[chunk].store(now, std::memory_order_relaxed);
  return {};
}

bool OpenBlob::is_verified(std::uint64_t offset, std::uint64_t length, io::BootTime now, io::Duration every) const {
  const std::uint32_t second = second_of(now);
  const Chunks range = chunks_of(offset, length);
  for (std::size_t chunk = range.first; chunk < range.end; ++chunk) {
    if (!fresh(chunk, second, every)) return false;
  }
  return true;
}

Result<void> OpenBlob::verify(std::uint64_t offset, std::uint64_t length, io::BootTime now, io::Duration every) {
  const std::uint32_t second = second_of(now);
  if (mutant(Mutant::partial_chunk_unverified) && offset + length < size_ && length < chunk_size) return {};
  const Chunks range = chunks_of(offset, length);
  Memory buffer;
  for (std::size_t chunk = range.first; chunk < range.end; ++chunk) {
    if (fresh(chunk, second, every)) continue;
    if (!buffer) buffer = make_memory(chunk_size);
    HANSA_RETURN_IF_ERROR(check(chunk, Bytes(buffer.get(), chunk_size), second));
  }
  return {};
}

Result<std::size_t> OpenBlob::read(std::uint64_t offset, Bytes out, io::BootTime now, io::Duration every) {
  if (offset >= size_) return std::size_t{0};
  out = out.first(std::min<std::uint64_t>(out.size(), size_ - offset));
  const std::uint32_t second = second_of(now);
  const Chunks range = chunks_of(offset, out.size());
  Memory buffer;
  std::size_t done = 0;
  for (std::size_t chunk = range.first; chunk < range.end; ++chunk) {
    const std::size_t skip = offset + done - chunk * chunk_size;
    const Bytes part = out.subspan(done, std::min(out.size() - done, length_of(chunk) - skip));
    if (fresh(chunk, second, every) || (mutant(Mutant::partial_chunk_unverified) && part.size() != length_of(chunk))) {
      HANSA_TRY(const auto got, file_->read(offset + done, part));
      if (got != part.size()) return damage();
    } else if (part.size() == length_of(chunk)) {
      HANSA_RETURN_IF_ERROR(check(chunk, part, second));
    } else {
      if (!buffer) buffer = make_memory(chunk_size);
      HANSA_RETURN_IF_ERROR(check(chunk, Bytes(buffer.get(), chunk_size), second));
      std::ranges::copy(Bytes(buffer.get(), chunk_size).subspan(skip, part.size()), part.begin());
    }
    done += part.size();
  }
  return done;
}

void OpenBlob::mark_verified(io::BootTime now) {
  for (std::size_t chunk = 0; chunk < sums_.size(); ++chunk) {
    checked_[chunk].store(second_of(now), std::memory_order_relaxed);
  }
}

void OpenBlob::forget_verification() {
  for (std::size_t chunk = 0; chunk < sums_.size(); ++chunk) checked_[chunk].store(0, std::memory_order_relaxed);
}

}  // namespace hansa::blob::disk
