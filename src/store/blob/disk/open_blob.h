// Open blob files with the verification state of their chunks, and an LRU cache of them.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/lru.h"
#include "base/oci/digest.h"
#include "base/result.h"
#include "store/blob/disk/sidecar.h"

namespace hansa::blob::disk {

// An open file shared by all readers of one blob. Ranges are clipped to the blob's size. Thread-safe.
class OpenBlob {
 public:
  OpenBlob(oci::Digest digest, std::unique_ptr<io::File> file, std::uint64_t size, ChunkSums sums);

  const oci::Digest& digest() const { return digest_; }
  io::File& file() { return *file_; }
  std::uint64_t size() const { return size_; }
  std::size_t memory() const { return sums_.size() * (sizeof(std::uint32_t) + sizeof(std::atomic<std::uint32_t>)); }

  // Returns true if every chunk of the range was verified within `every` before `now`.
  bool is_verified(std::uint64_t offset, std::uint64_t length, io::BootTime now, io::Duration every) const;
  // Verifies the chunks of the range that are due. Fails with ErrorCode::corrupt on a mismatch. Blocks.
  Result<void> verify(std::uint64_t offset, std::uint64_t length, io::BootTime now, io::Duration every);
  // Reads into `out`. For a chunk that is due, verifies the same bytes that it returns. Returns fewer than out.size()
  // bytes only at the end of the blob. Fails with ErrorCode::corrupt on a mismatch, leaving `out` undefined. Blocks.
  Result<std::size_t> read(std::uint64_t offset, Bytes out, io::BootTime now, io::Duration every);
  // Marks all chunks as verified. Call this after hashing the whole file.
  void mark_verified(io::BootTime now);
  void forget_verification();

 private:
  struct Chunks {
    std::size_t first = 0;
    std::size_t end = 0;
  };
  Chunks chunks_of(std::uint64_t offset, std::uint64_t length) const;
  std::size_t length_of(std::size_t chunk) const;
  bool fresh(std::size_t chunk, std::uint32_t now, io::Duration every) const;
  // Reads a whole chunk into `buffer` and verifies it.
  Result<void> check(std::size_t chunk, Bytes buffer, std::uint32_t now);
  Error damage() const;

  oci::Digest digest_;
  std::unique_ptr<io::File> file_;
  std::uint64_t size_;
  ChunkSums sums_;
  // Per chunk, the boot time of the last verification in seconds plus one, or 0 if there was none.
  std::unique_ptr<std::atomic<std::uint32_t>[]> checked_;
};

// An LRU cache of open blobs. An evicted blob stays open while readers use it. Thread-safe.
class OpenBlobs : public LruCache<oci::Digest, OpenBlob> {
 public:
  OpenBlobs(std::size_t max_blobs, std::size_t max_memory)
      : LruCache({.weight = max_memory, .entries = max_blobs, .keep_oversized = true}) {}
  void insert(const std::shared_ptr<OpenBlob>& blob) { put(blob->digest(), blob, blob->memory()); }
};

}  // namespace hansa::blob::disk
